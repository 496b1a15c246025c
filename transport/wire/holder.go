package wire

// ParamHolder is the query parameter with which a request to extend or resume a claim names its holder. It
// has the effect of the precondition ConsumerHolder.
const ParamHolder = "holder"

// ConsumerHolder requires that the consumer has no claim, and no expired lease, of another holder than Holder;
// see Hold.Holder. If the transaction makes the claim with a lease, it gets this holder. It is not a fence, because
// it still holds after the claim has ended; ConsumerGeneration does not.
type ConsumerHolder struct {
	Consumer string `json:"consumer"` // UUID
	Holder   uint64 `json:"holder"`
}

// HandOver gives a claim, even one whose lease has expired, from one holder to another. It does nothing if To has
// the claim already, and fails with CodeConflict if a third holder has. To should be a random number from 2^52
// to 2^53: the store gives out none of those, and JSON keeps them exact.
type HandOver struct {
	Consumer string `json:"consumer"` // UUID
	From     uint64 `json:"from"`
	To       uint64 `json:"to"`
}
