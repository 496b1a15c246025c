package hardware

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// HugePages is the number of reserved huge pages of one size.
type HugePages struct {
	SizeKB int64
	Pages  int64
}

// maxAmount is the largest total that an inventory can have.
const maxAmount = 1<<31 - 1

// maxMemoryKB is the most memory, in kB, that MEMORY_MB can represent.
const maxMemoryKB = maxAmount * 1024

// maxHugePageKB is the largest plausible page size. Pages of 16 GiB exist.
const maxHugePageKB = 1 << 30

func (r *scanner) readMemory() *FileError {
	const file = "/proc/meminfo"
	total, err := r.memTotal(file)
	if err != nil {
		return err
	}
	if total < 1024 {
		return fileError(file, fmt.Errorf("MemTotal is %d kB, less than 1 MiB", total))
	}
	r.MemoryKB = total
	r.HugePages = r.readHugePages("/sys/kernel/mm/hugepages")
	return nil
}

func (r *scanner) memTotal(file string) (int64, *FileError) {
	data, err := r.root.read(file)
	if err != nil {
		return 0, err
	}
	total, parseErr := ParseMemTotal(data)
	if parseErr != nil {
		return 0, fileError(file, parseErr)
	}
	return total, nil
}

// ParseMemTotal returns MemTotal, in kB, from /proc/meminfo or from a NUMA node's
// meminfo, whose lines start with "Node <number>".
func ParseMemTotal(data []byte) (int64, error) {
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) > 2 && fields[0] == "Node" {
			fields = fields[2:]
		}
		if len(fields) == 0 || fields[0] != "MemTotal:" {
			continue
		}
		if len(fields) != 3 || fields[2] != "kB" {
			return 0, fmt.Errorf("MemTotal %.60q is not an amount in kB", strings.TrimSpace(line))
		}
		total, err := strconv.ParseInt(fields[1], 10, 64)
		if err != nil || total < 0 || total > maxMemoryKB {
			return 0, fmt.Errorf("MemTotal %.40q kB is out of range: it must be from 0 to %d kB", fields[1], maxMemoryKB)
		}
		return total, nil
	}
	return 0, errors.New("the file has no MemTotal line")
}

// readHugePages returns the page sizes that have at least one page. A kernel
// without huge page support has no such directory.
func (r *scanner) readHugePages(dir string) []HugePages {
	names, err := r.root.list(dir)
	if err != nil {
		if !isNotExist(err) {
			r.note("%v: assuming that there are no huge pages", err)
		}
		return nil
	}
	var found []HugePages
	for _, name := range names {
		digits, isSize := strings.CutPrefix(name, "hugepages-")
		digits, isKB := strings.CutSuffix(digits, "kB")
		if !isSize || !isKB {
			continue
		}
		file := dir + "/" + name
		size, parseErr := strconv.ParseUint(digits, 10, 31)
		if parseErr != nil || size == 0 || size > maxHugePageKB || digits[0] == '0' {
			r.note("%s: the name does not contain a valid page size; these huge pages are left out", file)
			continue
		}
		pages, err := r.root.number(file+"/nr_hugepages", 0, min(maxAmount, maxMemoryKB/int64(size)))
		if err != nil {
			r.note("%v: these huge pages are left out", err)
			continue
		}
		if pages > 0 {
			found = append(found, HugePages{SizeKB: int64(size), Pages: pages})
		}
	}
	return found
}
