// Package gpu defines what is known about a GPU, and how that is stored on its
// provider. It imports only the standard library.
//
// Everything that a search needs is a trait, so it is indexed, Placement clients can
// require it, and operators can set it by hand:
//
//	CUSTOM_GPU_MODEL_NVIDIA_H100_80GB_HBM3   the words of the model's name
//	CUSTOM_GPU_MEMORY_80GB                   the nominal memory
//	CUSTOM_GPU_LINK_1                        the host's first NVLink or XGMI group
//	CUSTOM_GPU_MIG, CUSTOM_GPU_PARTITION     a part of a card
//	CUSTOM_GPU_UNUSABLE                      programs on the host cannot use it
//
// A GPU with a Fault, which can pass, is cordoned and lacks CUSTOM_GPU_UNUSABLE.
//
// The rest is in one optional named device of class RecordClass. Its identifier is
// the model's exact name, and its metadata is a JSON object.
//
// These traits describe the provider that has them. Children do not inherit them.
package gpu
