package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"time"
)

// Kind is the type of a line.
type Kind string

// The kinds of lines. The first three are identical on every node.
const (
	// Change is an applied command.
	Change Kind = "change"
	// Members is a membership change. Targets lists all members after it.
	Members Kind = "members"
	// JoinToken is a change to a join token. Ops names the operation.
	JoinToken Kind = "join_token"
	// Request is a request to this node that is not in the Raft log: a change that
	// the policy rejected, a membership operation, or a read of the cluster's
	// entire state.
	Request Kind = "request"
	// Begin is the first line of a file.
	Begin Kind = "begin"
	// Gap marks entries that this node did not apply individually.
	Gap Kind = "gap"
	// Through records that nothing is missing up to Index.
	Through Kind = "through"
	// Torn records that an incomplete last line was truncated.
	Torn Kind = "torn"
	// Rewound records that the entries after Index were replaced, by a restore or a
	// recovery.
	Rewound Kind = "rewound"
)

// Applied is the outcome of a command that was not rejected. Other outcomes are
// error codes.
const Applied = "applied"

// Record is the content of a line, without its chain hashes.
type Record struct {
	Kind Kind `json:"kind"`
	// Index and Term identify the Raft log entry. In a line without one, they
	// record how far the audit log has got.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term,omitempty"`
	// Command is the command's position in its entry, starting at 0. In a Begin or
	// Torn line, it counts the commands written so far of an entry that may have
	// more.
	Command int `json:"command,omitempty"`
	// Time is the leader's timestamp on the entry.
	Time time.Time `json:"time,omitzero"`
	// The origin of the change; empty if the Raft log has none.
	User       string `json:"user,omitempty"`
	Project    string `json:"project,omitempty"`
	System     bool   `json:"system,omitempty"`
	Action     string `json:"action,omitempty"`
	APIRequest string `json:"api_request,omitempty"`
	// Client is the address that the request came from. GlobalRequest is the
	// request ID that its sender supplied.
	Client        string `json:"client,omitempty"`
	GlobalRequest string `json:"global_request,omitempty"`
	// RequestID is the command's request ID.
	RequestID string `json:"request_id,omitempty"`
	// Ops are the distinct kinds of operations in the command.
	Ops []string `json:"ops,omitempty"`
	// Targets are the first few objects that the command refers to, as kind:name.
	// More counts the rest.
	Targets []string `json:"targets,omitempty"`
	More    int      `json:"more_targets,omitempty"`
	// Outcome is Applied or the code of the rejection. Replayed means that the
	// command had already been executed, at index First, and was not executed
	// again.
	Outcome  string `json:"outcome,omitempty"`
	Replayed bool   `json:"replayed,omitempty"`
	First    uint64 `json:"first_index,omitempty"`
	// Changes are the values that the command changed. MoreChanges counts those
	// that did not fit.
	Changes     []Value `json:"changes,omitempty"`
	MoreChanges int     `json:"more_changes,omitempty"`
	// Part numbers a line that lists further changes, and says how many there are.
	Part *[2]int `json:"part,omitempty"`
	// Did lists the actions on the object that History was asked about. It is not
	// stored.
	Did []string `json:"-"`
	// MayOmitIDs is set by History if the command has changed claims, and no line of kind more has an id. Older versions
	// write none there. It is not stored.
	MayOmitIDs bool `json:"-"`
	// Gap holds the first and last index of a gap.
	Gap *[2]uint64 `json:"gap,omitempty"`
	// LastRequest and LastIndex identify the last command in the snapshot that a
	// cluster's lines start from. After a restore, that is the backup's last command.
	LastRequest string `json:"last_request_id,omitempty"`
	LastIndex   uint64 `json:"last_index,omitempty"`
	// TornBytes is the number of bytes that were truncated.
	TornBytes int64 `json:"torn_bytes,omitempty"`
	// In a Begin line: the format number, the names of this file and the previous
	// one, and the owning node and cluster.
	Format    int    `json:"format,omitempty"`
	File      string `json:"file,omitempty"`
	Continues string `json:"continues,omitempty"`
	Node      string `json:"node,omitempty"`
	Cluster   string `json:"cluster,omitempty"`
}

// The JSON keys that mark a record as incomplete.
const (
	moreTargets = "more_targets"
	moreChanges = "more_changes"
)

// partial reports whether the command may have changed objects that the line does
// not name.
func (r *Record) partial() bool {
	omitsTargets := r.More > 0 && len(r.Changes) == 0
	return r.MoreChanges > 0 || omitsTargets
}

// before reports whether this line and all earlier ones are older than since. Log
// time never goes backwards.
func (r *Record) before(since time.Time) bool { return r.Kind == Change && r.Time.Before(since) }

// A line is the record's JSON with two more fields:
//
//	{"prev":"SHA-256 of the previous line", … ,"sum":"SHA-256 of this line up to here"}
//
// prev reveals a line that was removed, inserted or moved. sum identifies a line
// that was modified, even the last one.

const (
	lineFormat = 1
	// maxLine is the maximum length of a line in bytes.
	maxLine = 64 << 10

	linePrefix    = `{"prev":"`
	lineMiddle    = `",`
	lineSum       = `,"sum":"`
	lineSuffix    = `"}`
	hexLen        = 2 * sha256.Size
	linePrefixLen = len(linePrefix) + hexLen + len(lineMiddle)
	lineSuffixLen = len(lineSum) + hexLen + len(lineSuffix)
)

// lineHash is the SHA-256 of a line, without its newline.
type lineHash [sha256.Size]byte

// appendLine appends the line for r, with its newline, given the previous line's
// hash. It also returns the new line's hash.
func appendLine(b []byte, prev lineHash, r *Record) ([]byte, lineHash, error) {
	stored := *r
	if r.Kind == Request { // format 1 has no kind for a Request, and its readers ignore a Through
		stored.Kind = Through
	}
	text, err := json.Marshal(&stored)
	if err != nil {
		return b, prev, err
	}
	begin := len(b)
	b = append(b, linePrefix...)
	b = hex.AppendEncode(b, prev[:])
	b = append(b, lineMiddle...)
	b = append(b, text[1:len(text)-1]...)
	sum := sha256.Sum256(b[begin:])
	b = append(b, lineSum...)
	b = hex.AppendEncode(b, sum[:])
	b = append(b, lineSuffix...)
	next := lineHash(sha256.Sum256(b[begin:]))
	return append(b, '\n'), next, nil
}

// The ways in which a line can be corrupt.
var (
	errMalformed   = errors.New("the line is not an audit record")
	errChecksum    = errors.New("it was changed: it does not have its own checksum") // released JSON; do not reword
	errBrokenChain = errors.New("the line does not follow from the previous one: a line was changed, removed, inserted or moved")
)

// parseLine parses a line without its newline. content is the part that is
// identical on all nodes.
func parseLine(b []byte) (r Record, prev lineHash, content []byte, err error) {
	end := len(b) - lineSuffixLen
	if end < linePrefixLen || !bytes.HasPrefix(b, []byte(linePrefix)) || string(b[linePrefixLen-len(lineMiddle):linePrefixLen]) != lineMiddle ||
		string(b[end:end+len(lineSum)]) != lineSum || !bytes.HasSuffix(b, []byte(lineSuffix)) {
		return Record{}, lineHash{}, nil, errMalformed
	}
	sum := sha256.Sum256(b[:end])
	if string(b[end+len(lineSum):end+len(lineSum)+hexLen]) != hex.EncodeToString(sum[:]) {
		return Record{}, lineHash{}, nil, errChecksum
	}
	if _, err := hex.Decode(prev[:], b[len(linePrefix):len(linePrefix)+hexLen]); err != nil {
		return Record{}, lineHash{}, nil, errMalformed
	}
	if err := json.Unmarshal(b, &r); err != nil {
		return Record{}, lineHash{}, nil, errors.Join(errMalformed, err)
	}
	if r.Kind == Through && r.Outcome != "" {
		r.Kind = Request
	}
	return r, prev, b[linePrefixLen:end], nil
}

// position is how far an audit log has got in the Raft log.
type position struct {
	index, term uint64
	// commands is how many commands of the entry at index are written, and complete
	// is whether that is all of them.
	commands int
	complete bool
}

// covers reports whether the log has got at least as far as the given number of
// commands of the entry at index.
func (p position) covers(index uint64, commands int) bool {
	if index != p.index {
		return index < p.index
	}
	return p.complete || commands <= p.commands
}

// position returns the position of an audit log that ends with r.
func (r *Record) position() position {
	p := position{index: r.Index, term: r.Term, commands: r.Command}
	switch r.Kind {
	case Change:
		p.commands++
	case Begin, Torn:
		p.complete = r.Command == 0
	case more: // the command's own line follows
	case Members, JoinToken, Gap, Through, Rewound, Request:
		p.complete = true
	}
	return p
}

// stamp stores the position in r, and returns r.
func (p position) stamp(r *Record) *Record {
	r.Index, r.Term = p.index, p.term
	if !p.complete {
		r.Command = p.commands
	}
	return r
}

// firstMissing returns the first index that is not completely written.
func (p position) firstMissing() uint64 {
	if p.complete || p.index == 0 {
		return p.index + 1
	}
	return p.index
}

// hashLine returns the hash that the next line stores as prev.
func hashLine(line []byte) lineHash { return sha256.Sum256(line) }
