package nvsmi

import (
	"slices"
	"strings"
)

// LostGPU is why a card is unusable after the driver has lost contact with it.
const LostGPU = "it does not respond; it may have fallen off the bus"

const unknownError = "Unknown Error"

// xmlHealth has the elements in which drivers report a broken card. A pending or failed row
// remapping is not among them: programs still run. Nor are the details of the fabric's health,
// which driver 570 shows as bad on GB200s without any other fault.
type xmlHealth struct {
	State       string `xml:"performance_state"`
	Temperature string `xml:"temperature>gpu_temp"`
	// From driver 570, the recovery action replaces the reset status.
	Recovery      string `xml:"gpu_recovery_action"`
	ResetRequired string `xml:"gpu_reset_status>reset_required"`
	DrainAndReset string `xml:"gpu_reset_status>drain_and_reset_recommended"`
	FabricState   string `xml:"fabric>state"`
	FabricStatus  string `xml:"fabric>status"`
	FabricHealth  string `xml:"fabric>health>summary"`
}

// fault returns why the driver considers the card broken, or "".
func (c xmlCard) fault() string {
	is := func(value string, texts ...string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return strings.EqualFold(unwrap(value), text) })
	}
	// Any reading can be replaced by an error. Processes are left out, because users name them.
	readings, _, _ := strings.Cut(c.Text, "<process_info>")
	switch {
	case strings.Contains(readings, "GPU is lost"):
		return LostGPU
	case strings.Contains(readings, "requires reset") || is(c.ResetRequired, "Yes"):
		return "it requires a reset"
	case is(c.DrainAndReset, "Yes"):
		return "the driver asks for a recovery action: Drain and Reset"
	case slices.ContainsFunc([]string{"Reset", "Reboot", "Drain", "Recover"}, func(word string) bool { return strings.Contains(c.Recovery, word) }):
		return "the driver asks for a recovery action: " + unwrap(c.Recovery)
	case is(c.State, unknownError) && is(c.Temperature, unknownError): // one alone may be a faulty sensor
		return "the driver cannot read its state"
	case is(c.FabricState, "Not Started", "In Progress"): // CUDA does not initialize until then
		return "it has not joined its NVLink fabric; check nvidia-fabricmanager"
	case is(c.FabricState, "Completed") && isValue(c.FabricStatus) && !is(c.FabricStatus, "Success", "NVML_SUCCESS"): // only then is there a status
		return "its NVLink fabric has failed: " + unwrap(c.FabricStatus)
	case is(c.FabricHealth, "Unhealthy"):
		return "its NVLink fabric is unhealthy"
	}
	return ""
}

// isValue reports whether text is more than the driver's way to say that it has no value.
func isValue(text string) bool {
	return !slices.Contains([]string{"", "n/a", "not supported", "insufficient permissions", "requested functionality has been deprecated"}, strings.ToLower(unwrap(text)))
}

// unwrap removes the space and the brackets that may surround a value.
func unwrap(text string) string { return strings.Trim(text, "[] \t\r\n") }
