package container

import (
	"path/filepath"
	"slices"
	"strings"
)

// This file finds the GPUs that a "docker run" asks for, if treenode cannot rewrite it.

// AMD's Container Toolkit gives a container the GPUs that its runtime finds in amdVisible, or that a device with amdCDIPrefix names.
const (
	amdVisible   = "AMD_VISIBLE_DEVICES"
	amdCDIPrefix = "amd.com/gpu="
)

// GPURequest is what gives a container GPUs.
type GPURequest struct {
	// Option is the option with its value, or "" if the container gets no GPUs of this machine.
	Option string
	// Limit is the value that the container gets for CUDA_VISIBLE_DEVICES or ROCR_VISIBLE_DEVICES, if any.
	Limit string
	IsAMD bool
}

// GPURequestOf reads a command line of docker, nvidia-docker or podman. It finds no request if the container inherits the
// caller's selection of GPUs, gets an empty one, or only lists the GPUs. unknown stands for a word that a script computes.
func GPURequestOf(args []string, unknown string) (r GPURequest) {
	globals, rest := parseOptions(args[1:])
	if len(rest) > 0 && rest[0] == "container" {
		rest = rest[1:]
	}
	if namesDaemon(globals) || len(rest) == 0 || rest[0] != "run" {
		return GPURequest{}
	}
	options, operands := parseOptions(rest[1:])
	for len(operands) > 1 && operands[0] == unknown && strings.HasPrefix(operands[1], "-") {
		var more optionList
		more, operands = parseOptions(operands[1:])
		// The word is either further options or the image. A number after --gpus may therefore be for the container's program.
		options = append(options, slices.DeleteFunc(more, func(o option) bool {
			return o.name == "--gpus" && o.value != "all" && !strings.Contains(o.value, "device=")
		})...)
	}
	variables := map[string]string{}
	for _, o := range options {
		switch isDevice := o.name == "--device"; {
		case o.name == "-e" || o.name == "--env":
			name, value, _ := strings.Cut(o.value, "=")
			variables[name] = value
			if name == amdVisible && value != "none" && value != "void" && !strings.HasSuffix(o.value, "=") {
				r = GPURequest{Option: o.name + " " + o.value, IsAMD: true}
			}
		case isDevice && (strings.HasPrefix(o.value, "/dev/dri") || strings.HasPrefix(o.value, amdCDIPrefix)),
			isDevice && strings.HasPrefix(o.value, "/dev/kfd") && options.last("--privileged").isOn():
			r.IsAMD = true
			r.Option = o.name + " " + o.value
		case o.name == "--gpus", isDevice && isOneGPU(o.value):
			r = GPURequest{Option: o.name + " " + o.value}
		}
	}
	runtime := options.last("--runtime").value
	r.IsAMD = r.IsAMD || (r.Option != "" && runtime == "amd")
	usesNVIDIA := runtime == "nvidia" || (runtime == "" && filepath.Base(args[0]) == "nvidia-docker")
	if chosen, isSet := variables[nvidiaVisible]; usesNVIDIA && r.Option == "" {
		switch {
		case !isSet: // the images for CUDA ask for all GPUs
			r.Option = "--runtime nvidia"
		case chosen != "" && chosen != "none" && chosen != "void":
			r.Option = "--env " + nvidiaVisible + "=" + chosen
		}
	}
	limit, isLimited := variables[cudaVisible]
	if r.IsAMD {
		limit, isLimited = variables[rocrVisible]
	}
	if (isLimited && (limit == "" || limit == "-1")) || (len(operands) > 1 && operands[1] == "nvidia-smi") {
		return GPURequest{}
	}
	r.Limit = limit
	return r
}
