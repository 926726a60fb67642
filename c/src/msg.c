/* The message service: callbacks, and the functions with buffers. */
#include <stdlib.h>

#include "msg.h"

void put_SaMsgMessageT(struct call *call, const char *key, const SaMsgMessageT *message)
{
	if (!require(call, message))
		return;
	begin_object(call, key);
	put_number(call, "type", message->type);
	put_number(call, "version", message->version);
	put_number(call, "priority", message->priority);
	if (message->senderName != NULL && message->senderName->length > 0)
		put_SaNameT(call, "senderName", message->senderName);
	check_limit(call, message->size, MSG_MAX_MESSAGE_BYTES);
	put_bytes(call, "data", message->data, message->size);
	end_object(call);
}

/* Runs a call that receives a message. If the message has no buffer, the library allocates one. */
static bool receive(struct call *call, const char *key, SaMsgMessageT *message)
{
	if (require(call, message) && message->data != NULL)
		put_size(call, "bufferSize", message->size);
	if (!call_run(call)) {
		if (call->rc == SA_AIS_ERR_NO_SPACE)
			message->size = integer_of(call_result(call, "size"));
		return false;
	}

	const struct value *value = call_result(call, key), *data = field(value, "data");
	message->type = integer_of(field(value, "type"));
	message->version = integer_of(field(value, "version"));
	message->priority = integer_of(field(value, "priority"));
	if (message->senderName != NULL)
		get_SaNameT(field(value, "senderName"), message->senderName);
	if (message->data != NULL) {
		message->size = copy_bytes(data, message->data, message->size);
		return true;
	}
	message->data = duplicate_bytes(data);
	message->size = size_of(data);
	return allocated(call, message->data);
}

/* The server keeps a message until it knows that this process has it. */
static void confirm(const struct call *get)
{
	struct call call;

	call_begin(&call, "sa.confirm");
	put_handle(&call, "receipt", integer_of(call_result(get, "receipt")));
	call_post(&call, get);
}

SaAisErrorT saMsgMessageGet(SaMsgQueueHandleT queueHandle, SaMsgMessageT *message, SaTimeT *sendTime,
			    SaMsgSenderIdT *senderId, SaTimeT timeout)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "queueHandle", queueHandle);
	put_timeout(&call, "timeout", timeout);
	require(&call, senderId);
	if (receive(&call, "message", message)) {
		*senderId = integer_of(call_result(&call, "senderId"));
		if (sendTime != NULL)
			*sendTime = integer_of(call_result(&call, "sendTime"));
		confirm(&call);
	} else {
		call_undo(&call);
	}
	return call_end(&call);
}

SaAisErrorT saMsgMessageSendReceive(SaMsgHandleT msgHandle, const SaNameT *destination,
				    const SaMsgMessageT *sendMessage, SaMsgMessageT *receiveMessage,
				    SaTimeT *replySendTime, SaTimeT timeout)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "msgHandle", msgHandle);
	put_SaNameT(&call, "destination", destination);
	put_SaMsgMessageT(&call, "sendMessage", sendMessage);
	put_timeout(&call, "timeout", timeout);
	if (receive(&call, "receiveMessage", receiveMessage) && replySendTime != NULL)
		*replySendTime = integer_of(call_result(&call, "replySendTime"));
	return call_end(&call);
}

SaAisErrorT saMsgMessageDataFree(SaMsgHandleT msgHandle, void *data)
{
	if (data == NULL)
		return SA_AIS_ERR_INVALID_PARAM;

	struct session *session = session_find(&msg_service, msgHandle);
	if (session == NULL)
		return SA_AIS_ERR_BAD_HANDLE;
	session_release(session);
	free(data);
	return SA_AIS_OK;
}

SaAisErrorT saMsgQueueGroupNotificationFree(SaMsgHandleT msgHandle, SaMsgQueueGroupNotificationT *notification)
{
	return saMsgMessageDataFree(msgHandle, notification);
}

DEFINE_GET_NOTIFICATIONS(SaMsgQueueGroupNotificationBufferT, SaMsgQueueGroupNotificationT)

static bool get_group(struct call *call, const struct value *value, SaMsgQueueGroupNotificationBufferT *buffer)
{
	if (!get_notifications(call, value, buffer))
		return false;
	buffer->queueGroupPolicy = integer_of(field(value, "queueGroupPolicy"));
	return true;
}

SaAisErrorT saMsgQueueGroupTrack(SaMsgHandleT msgHandle, const SaNameT *queueGroupName, SaUint8T trackFlags,
				 SaMsgQueueGroupNotificationBufferT *buffer)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "msgHandle", msgHandle);
	put_SaNameT(&call, "queueGroupName", queueGroupName);
	put_number(&call, "trackFlags", trackFlags);
	if (buffer != NULL && (trackFlags & SA_TRACK_CURRENT))
		put_capacity(&call, buffer->notification, &buffer->numberOfItems);
	call_run(&call);
	get_group(&call, call_result(&call, "notificationBuffer"), buffer);
	return call_end(&call);
}

static void on_track(struct call *call, any_callback function)
{
	SaMsgQueueGroupNotificationBufferT buffer = { 0 };
	SaNameT name;

	get_SaNameT(argument(call, 0), &name);
	if (get_group(call, argument(call, 1), &buffer))
		((SaMsgQueueGroupTrackCallbackT)function)(&name, &buffer, integer_argument(call, 2),
							  integer_argument(call, 3));
	free(buffer.notification);
}

static void on_received(struct call *call, any_callback function)
{
	((SaMsgMessageReceivedCallbackT)function)(integer_argument(call, 0));
}

const struct service msg_service = {
	MSG_NAMES,
	.callbacks = { { "saMsgQueueOpenCallback", on_opened },
		       { "saMsgQueueGroupTrackCallback", on_track },
		       { "saMsgMessageDeliveredCallback", on_completed },
		       { "saMsgMessageReceivedCallback", on_received } },
};
