package client

import "github.com/treenode/treenode/transport/wire"

// GPUs asks for usable GPUs of one model: the smallest that qualify, and linked if
// possible. Model has whole words of the name, such as "a100". MemoryMiB is the
// minimum nominal memory of each. With a Count of 0, the other fields apply to the PGPU
// in the Question's groups.
//
//	Count        int64
//	Model        string
//	MemoryMiB    int64
//	ModelPattern bool
type GPUs = wire.GPUs

// GPUModel counts the usable GPUs of one model, such as "H100 80GB".
//
//	Name  string
//	Count int64
type GPUModel = wire.GPUModel
