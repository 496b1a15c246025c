// Package nvsmi runs nvidia-smi and parses its output.
//
// It reads three formats: "-q -x" for cards and processes, "-L" for the UUIDs of MIG
// instances, and "topo -m" for NVLink. The parsers skip what they do not know, and
// treat values such as "N/A" as absent, because the output varies between drivers.
//
// nvidia-smi can hang in the kernel, where SIGKILL does not end it. A Runner
// therefore never waits for the process to exit, and starts no other while it hangs.
//
// A process that imitates the report's XML in its name, and changes that name during the reading, can falsify the list
// of processes, but only on the card that it uses.
package nvsmi
