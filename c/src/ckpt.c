/* The checkpoint service: callbacks, and the functions with buffers. */
#include <stdlib.h>

#include "ckpt-iteration.h"
#include "ckpt.h"

static SaAisErrorT close_handle(const char *name, const char *key, uint64_t handle)
{
	struct call call;

	call_begin(&call, name);
	put_handle(&call, key, handle);
	if (call_run(&call))
		end_iterations(handle);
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
	.finalized = end_iterations,
};
