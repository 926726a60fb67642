/* The checkpoint service: callbacks, and the functions with buffers. */
#include <stdlib.h>

#include "ckpt.h"

/* A section id that an iteration has returned. It is valid until one of its three handles is closed. */
struct kept_id {
	SaCkptHandleT session;
	SaCkptCheckpointHandleT checkpoint;
	SaCkptSectionIterationHandleT iteration;
	struct kept_id *next;
	SaUint8T bytes[];
};

static struct kept_id *kept_ids;

static void keep_id(struct call *call, const struct value *id, SaCkptSectionIdT *sectionId)
{
	struct kept_id *kept = malloc(sizeof(*kept) + size_of(id) + 1);

	if (!allocated(call, kept))
		return;
	kept->session = integer_of(call_result(call, "ckptHandle"));
	kept->checkpoint = integer_of(call_result(call, "checkpointHandle"));
	kept->iteration = call->handle;
	*sectionId = (SaCkptSectionIdT){ copy_padded(id, kept->bytes, size_of(id) + 1), kept->bytes };
	lock_state();
	kept->next = kept_ids;
	kept_ids = kept;
	unlock_state();
}

static void free_ids(uint64_t handle)
{
	lock_state();
	for (struct kept_id **link = &kept_ids; *link != NULL;) {
		struct kept_id *kept = *link;

		if (handle == kept->session || handle == kept->checkpoint || handle == kept->iteration) {
			*link = kept->next;
			free(kept);
		} else {
			link = &kept->next;
		}
	}
	unlock_state();
}

static SaAisErrorT close_handle(const char *name, const char *key, uint64_t handle)
{
	struct call call;

	call_begin(&call, name);
	put_handle(&call, key, handle);
	if (call_run(&call))
		free_ids(handle);
	return call_end(&call);
}

SaAisErrorT saCkptCheckpointClose(SaCkptCheckpointHandleT checkpointHandle)
{
	return close_handle(__func__, "checkpointHandle", checkpointHandle);
}

SaAisErrorT saCkptSectionIterationFinalize(SaCkptSectionIterationHandleT sectionIterationHandle)
{
	return close_handle(__func__, "sectionIterationHandle", sectionIterationHandle);
}

SaAisErrorT saCkptSectionIterationNext(SaCkptSectionIterationHandleT sectionIterationHandle,
				       SaCkptSectionDescriptorT *sectionDescriptor)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "sectionIterationHandle", sectionIterationHandle);
	require(&call, sectionDescriptor);
	if (call_run(&call)) {
		const struct value *descriptor = call_result(&call, "sectionDescriptor");

		get_SaCkptSectionDescriptorT(descriptor, sectionDescriptor);
		keep_id(&call, field(descriptor, "sectionId"), &sectionDescriptor->sectionId);
	}
	return call_end(&call);
}

void put_SaCkptSectionIdT(struct call *call, const char *key, const SaCkptSectionIdT *sectionId)
{
	if (require(call, sectionId))
		put_bytes(call, key, sectionId->id, sectionId->idLen);
}

SaAisErrorT saCkptSectionCreate(SaCkptCheckpointHandleT checkpointHandle, SaCkptSectionCreationAttributesT *attributes,
				const void *initialData, SaUint32T initialDataSize)
{
	struct call call;

	if (attributes == NULL)
		return SA_AIS_ERR_INVALID_PARAM;
	call_begin(&call, __func__);
	put_handle(&call, "checkpointHandle", checkpointHandle);
	begin_object(&call, "sectionCreationAttributes");
	put_SaCkptSectionIdT(&call, "sectionId", attributes->sectionId);
	put_i64(&call, "expirationTime", attributes->expirationTime);
	end_object(&call);
	put_bytes(&call, "initialData", initialData, initialDataSize);
	if (call_run(&call) && attributes->sectionId->idLen == 0) {
		const struct value *generated = call_result(&call, "sectionId");
		SaUint8T *id = duplicate_bytes(generated);

		if (allocated(&call, id))
			*attributes->sectionId = (SaCkptSectionIdT){ size_of(generated), id };
	}
	return call_end(&call);
}

SaAisErrorT saCkptSectionOverwrite(SaCkptCheckpointHandleT checkpointHandle, const SaCkptSectionIdT *sectionId,
				   const void *dataBuffer, SaSizeT dataSize)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "checkpointHandle", checkpointHandle);
	put_SaCkptSectionIdT(&call, "sectionId", sectionId);
	require(&call, dataBuffer);
	put_bytes(&call, "dataBuffer", dataBuffer, dataSize);
	call_run(&call);
	return call_end(&call);
}

/* Runs a read or a write. The library or the server may find the erroneous element. */
static bool run_vector(struct call *call, bool is_write, const SaCkptIOVectorElementT *ioVector, SaUint32T count,
		       SaUint32T *erroneousVectorIndex)
{
	require(call, ioVector);
	begin_array(call, "ioVector");
	for (SaUint32T i = 0; i < count && call->rc == SA_AIS_OK; i++) {
		begin_object(call, NULL);
		put_SaCkptSectionIdT(call, "sectionId", &ioVector[i].sectionId);
		put_size(call, "dataOffset", ioVector[i].dataOffset);
		if (is_write)
			put_bytes(call, "dataBuffer", ioVector[i].dataBuffer, ioVector[i].dataSize);
		else if (ioVector[i].dataBuffer != NULL)
			put_size(call, "dataSize", ioVector[i].dataSize);
		end_object(call);
		if (call->rc != SA_AIS_OK && erroneousVectorIndex != NULL)
			*erroneousVectorIndex = i;
	}
	end_array(call);
	if (call_run(call))
		return true;

	const struct value *index = call_result(call, "erroneousVectorIndex");
	if (index != NULL && erroneousVectorIndex != NULL)
		*erroneousVectorIndex = integer_of(index);
	return false;
}

SaAisErrorT saCkptCheckpointWrite(SaCkptCheckpointHandleT checkpointHandle, const SaCkptIOVectorElementT *ioVector,
				  SaUint32T numberOfElements, SaUint32T *erroneousVectorIndex)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "checkpointHandle", checkpointHandle);
	run_vector(&call, true, ioVector, numberOfElements, erroneousVectorIndex);
	return call_end(&call);
}

static void get_element(struct call *call, const struct value *data, SaCkptIOVectorElementT *element)
{
	if (element->dataBuffer != NULL) {
		element->readSize = copy_bytes(data, element->dataBuffer, element->dataSize);
	} else {
		element->dataBuffer = duplicate_bytes(data);
		element->readSize = element->dataSize = allocated(call, element->dataBuffer) ? size_of(data) : 0;
	}
}

SaAisErrorT saCkptCheckpointRead(SaCkptCheckpointHandleT checkpointHandle, SaCkptIOVectorElementT *ioVector,
				 SaUint32T numberOfElements, SaUint32T *erroneousVectorIndex)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "checkpointHandle", checkpointHandle);
	if (run_vector(&call, false, ioVector, numberOfElements, erroneousVectorIndex)) {
		const struct value *element = item(call_result(&call, "ioVector"), 0);

		for (SaUint32T i = 0; i < numberOfElements && element != NULL; i++, element = element->next)
			get_element(&call, field(element, "dataBuffer"), &ioVector[i]);
	}
	return call_end(&call);
}

SaAisErrorT saCkptIOVectorElementDataFree(SaCkptCheckpointHandleT checkpointHandle, void *data)
{
	struct call call;

	if (data == NULL)
		return SA_AIS_ERR_INVALID_PARAM;
	call_begin(&call, __func__);
	put_handle(&call, "checkpointHandle", checkpointHandle);
	put_bytes(&call, "data", "", 0);
	call_run(&call);
	/* The call only checks the handle. A server that has exited, or is too old for it, must not cause a leak. */
	if (call_end(&call) == SA_AIS_ERR_BAD_HANDLE)
		return SA_AIS_ERR_BAD_HANDLE;
	free(data);
	return SA_AIS_OK;
}

SaAisErrorT saCkptSectionIdFree(SaCkptCheckpointHandleT checkpointHandle, SaUint8T *id)
{
	return saCkptIOVectorElementDataFree(checkpointHandle, id);
}

const struct service ckpt_service = {
	CKPT_NAMES,
	.callbacks = { { "saCkptCheckpointOpenCallback", on_opened },
		       { "saCkptCheckpointSynchronizeCallback", on_completed } },
	.finalized = free_ids,
};
