package wire

// GPUs describes the GPUs that a Question asks for. It admits only GPUs that programs on their host
// can use, so no cards that are bound to vfio or lack a driver. The zero value does nothing else.
type GPUs struct {
	// Count asks for that many different GPUs, all of one model, also across the consumers of a
	// FindClaim. Of the GPUs that qualify, idle ones are preferred, then the smallest, and then linked
	// ones. Several GPUs are never MIG instances.
	// If Count is 0, the other fields apply to the PGPU in Question.Groups.
	Count int64 `json:"count,omitempty"`
	// Model has words that must all be whole words of the model's name, in any case: "a100" matches
	// "NVIDIA A100-SXM4-80GB", and "a10" does not. "!h100" forbids a name, "a100|h100" accepts
	// either, and commas separate conditions that must all hold.
	Model string `json:"model,omitempty"`
	// MemoryMiB is the minimum memory of each GPU. The nominal size counts: a T4 has 16384.
	MemoryMiB int64 `json:"memory_mib,omitempty"`
	// ModelPattern has no effect. Compiled clients may still send it.
	ModelPattern bool `json:"model_pattern,omitempty"`
}

// GPUModel counts the usable GPUs of one model, whether claimed or not.
type GPUModel struct {
	// Name is the model with its memory, such as "H100 80GB". It is empty if neither is known.
	Name  string `json:"name"`
	Count int64  `json:"count"`
}
