package tree

import (
	"encoding/binary"
	"iter"
	"strings"
)

// JobField is the number of a descriptive field of a job, from 1 to 255. A number is never reused.
type JobField uint8

// The fields that the store itself fills in, from RulesJobFields on. A field that only describes a job needs no new format
// level, and no constant here: nodes keep and show the fields that they do not know.
const (
	// FieldGPUs has the names of the providers of the job's GPUs, with commas between them.
	FieldGPUs JobField = 1
	// FieldRetryOf is the ID of the job that this one has replaced.
	FieldRetryOf JobField = 2
)

// maxJobFieldsBytes limits the encoded size of a job's fields. The fields that the store sets do not count, so that the
// store can always add them.
const maxJobFieldsBytes = 2048

// JobFields is a list of numbered texts. It is a string, so that a JobSpec stays comparable and immutable. Each field is
// its number in one byte, the length of its text in two bytes, big-endian, and the text. The numbers ascend, and no text
// is empty. This layout is part of the log format.
type JobFields string

const jobFieldHeaderBytes = 3

// All iterates over the fields by number. It stops where the list is malformed.
func (f JobFields) All() iter.Seq2[JobField, string] {
	return func(yield func(JobField, string) bool) {
		for rest := string(f); len(rest) >= jobFieldHeaderBytes; {
			end := jobFieldHeaderBytes + int(rest[1])<<8 + int(rest[2])
			if end > len(rest) || !yield(JobField(rest[0]), rest[jobFieldHeaderBytes:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

// Get returns the text of a field, or "" if the list lacks it.
func (f JobFields) Get(number JobField) string {
	for n, text := range f.All() {
		if n == number {
			return text
		}
	}
	return ""
}

// With returns the list with a field set, or without the field if text is empty. text must be shorter than 64 KiB.
func (f JobFields) With(number JobField, text string) JobFields {
	var before, after []byte
	for n, other := range f.All() {
		if n < number {
			before = appendJobField(before, n, other)
		} else if n > number {
			after = appendJobField(after, n, other)
		}
	}
	return JobFields(append(appendJobField(before, number, text), after...))
}

func appendJobField(list []byte, number JobField, text string) []byte {
	if text == "" {
		return list
	}
	list = append(list, byte(number))
	list = binary.BigEndian.AppendUint16(list, uint16(len(text))) //nolint:gosec // see With
	return append(list, text...)
}

// check validates the list. path names it in the error.
func (f JobFields) check(path string) *Error {
	var previous JobField
	read, counted := 0, 0
	for number, text := range f.All() {
		if number <= previous || text == "" {
			return invalid(path, "the numbers of the fields must ascend from 1, and their texts must not be empty")
		}
		if e := checkJobText(path, text, maxJobTextBytes); e != nil {
			return e
		}
		previous = number
		read += jobFieldHeaderBytes + len(text)
		if number > FieldRetryOf && number != FieldPart && number != fieldStopsAfter {
			counted += jobFieldHeaderBytes + len(text)
		}
	}
	if read != len(f) {
		return invalid(path, "the last field is incomplete")
	}
	if counted > maxJobFieldsBytes {
		return invalid(path, "a job's fields can have at most %d bytes in all, with %d for each number and length", maxJobFieldsBytes, jobFieldHeaderBytes)
	}
	return nil
}

// updateFields sets the given fields in the record of a job that starts or ends with a claim, and names the claim's GPUs.
func (d *draft) updateFields(j *Job, given JobFields, consumer UUID) *Error {
	if d.rules < RulesJobFields {
		return nil
	}
	if e := given.check("job.fields"); e != nil {
		return e
	}
	for number, text := range given.All() {
		j.Fields = j.Fields.With(number, text)
	}
	j.Fields = j.Fields.With(FieldInterrupted, "").With(fieldStopsAfter, "")
	if gpus := d.gpuNames(consumer); gpus != "" {
		j.Fields = j.Fields.With(FieldGPUs, gpus)
	}
	return j.Fields.check("job.fields")
}

// GPUNames returns FieldGPUs for a claim, which may have expired. It leaves out the names that do not fit into a field.
func (s *State) GPUNames(consumer UUID) string { return s.gpuNames(consumer) }

func (t *tables) gpuNames(consumer UUID) string {
	var names []string
	size := 0
	add := func(p *provider, exists bool) {
		if exists && size+len(p.name) <= maxJobTextBytes && !strings.ContainsRune(p.name, 0) {
			names = append(names, p.name)
			size += len(p.name) + len(",")
		}
	}
	if c, exists := t.consumer(consumer); exists {
		for _, a := range c.allocations {
			if a.class == gpuClass {
				add(t.providers.get(a.provider))
			}
		}
	} else if r, expired := t.expired.get(consumer); expired {
		for _, a := range r.Allocations {
			if a.Class == gpuClassName {
				add(t.find(a.Provider))
			}
		}
	}
	return strings.Join(names, ",")
}
