package idset

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// This file reads ids as other tools write them. A notation with one meaning is read. Any other is refused, and the message
// shows what to write.

// maxEntries limits the entries of a text that do not continue the entry before them, and so the memory for sorting them.
const maxEntries = 1 << 20

const rangeForms = "write ID, FIRST-LAST or ADDRESS/LENGTH, with commas between them"

// Parse parses a number or an address. An IP address may have the length or the netmask of its subnet, as in 10.2.0.3/28.
func Parse(text string) (ID, error) {
	prefix, ok := parseMasked(text)
	if !ok {
		return parseID(text)
	}
	if prefix == prefix.Masked() && prefix.Addr().BitLen()-prefix.Bits() > 1 {
		return ID{}, fmt.Errorf("%s is a subnet, not one address", prefix)
	}
	return parseID(prefix.Addr().String())
}

// parseMasked parses ADDRESS/LENGTH and ADDRESS/NETMASK.
func parseMasked(text string) (netip.Prefix, bool) {
	addr, length, ok := strings.Cut(text, "/")
	if !ok {
		return netip.Prefix{}, false
	}
	if mask, err := parseID(length); err == nil && isNetmask(mask) {
		length = strconv.Itoa(bits.OnesCount32(uint32(mask.Lo))) //nolint:gosec // the address
	}
	prefix, err := netip.ParsePrefix(addr + "/" + length)
	return prefix, err == nil
}

func parseID(text string) (ID, error) {
	if n, err := strconv.ParseUint(text, 10, 32); err == nil && (text[0] != '0' || text == "0") {
		return ID{Lo: n}, nil
	}
	if id, ok := parseMAC(text); ok {
		return id, nil
	}
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return ID{}, fmt.Errorf("%.60q is neither an address nor a number from 0 to %d without leading zeros", text, uint32(math.MaxUint32))
	}
	id, ok := ofAddr(addr)
	if !ok {
		return ID{}, unusableAddress(text)
	}
	return id, nil
}

// ofAddr reports false for the IPv6 addresses that have no ID.
func ofAddr(addr netip.Addr) (ID, bool) {
	b := addr.As16()
	id := unpack(string(b[:]))
	return id, addr.Zone() == "" && (addr.Is4() || id.kind() == ipv6)
}

func unusableAddress(text string) error {
	return fmt.Errorf("%.60q can't be used: an IPv6 id has no zone, and is outside ::/64 and ffff:ffff:ffff:ffff::/64", text)
}

// parseMAC reads 52:54:00:ab:cd:ef, 52-54-00-AB-CD-EF and 5254.00ab.cdef.
func parseMAC(text string) (ID, bool) {
	b := hexGroups(text, ":", macBytes, 1)
	if b == nil {
		b = hexGroups(text, "-", macBytes, 1)
	}
	if b == nil {
		b = hexGroups(text, ".", macBytes/2, 2)
	}
	if b == nil {
		return ID{}, false
	}
	return ID{Lo: macTag | binary.BigEndian.Uint64(append([]byte{0, 0}, b...))}, true
}

// hexGroups returns the bytes of a text that consists of n groups of size bytes in hexadecimal digits, or nil.
func hexGroups(text, separator string, n, size int) (b []byte) {
	if len(text) != n*(2*size+1)-1 {
		return nil
	}
	for group := range strings.SplitSeq(text, separator) {
		var err error
		if b, err = hex.AppendDecode(b, []byte(group)); err != nil || len(group) != 2*size {
			return nil
		}
	}
	return b
}

// isFibreChannel reports whether a text, which is also an IPv6 address, has the form of a World Wide Name.
func isFibreChannel(text string) bool { return hexGroups(text, ":", 8, 1) != nil }

// isNetmask reports whether a is the netmask of an IPv4 prefix of at least 8 bits.
func isNetmask(a ID) bool {
	hostBits := ^uint32(a.Lo) //nolint:gosec // the address
	return a.kind() == ipv4 && hostBits < 1<<24 && hostBits&(hostBits+1) == 0
}

// ParseRanges parses ids, ranges and prefixes, separated by commas. It returns "" for an empty text.
func ParseRanges(text string) (Ranges, error) { return parseRanges(text, true) }

// ParseStored is ParseRanges for what an older version has written. It accepts likely mistakes.
func ParseStored(text string) (Ranges, error) { return parseRanges(text, false) }

// CheckEntry returns an error unless text can be an entry in a list of ranges. Two single ids there usually stand for FIRST,LAST.
func CheckEntry(text string) error {
	numParts, numIDs := 0, 0
	for part := range strings.SplitSeq(text, ",") {
		if numParts > numIDs && len(part) == 3 && strings.Trim(part, "0123456789") == "" { // as in 1-65,535
			return errors.New("an entry of the list has a comma that may separate thousands; remove the comma, or put a space after it")
		}
		part = strings.TrimSpace(part)
		if _, err := parseRange(part, true); err != nil {
			return err
		}
		numParts++
		if _, _, isRange := cutRange(part); !isRange && !strings.Contains(part, "/") {
			numIDs++
		}
	}
	if numParts == 2 && numIDs == 2 {
		return errors.New("an entry of the list has a comma between two ids; write a range as FIRST-LAST, and single ids as separate entries")
	}
	return nil
}

func parseRanges(text string, strict bool) (Ranges, error) {
	if text == "" {
		return "", nil
	}
	var all [][2]ID
	for part := range strings.SplitSeq(text, ",") {
		r, err := parseRange(strings.TrimSpace(part), strict)
		if err != nil {
			return "", err
		}
		switch n := len(all); {
		case n > 0 && all[n-1][1].Add(1) == r[0]:
			all[n-1][1] = r[1]
		case n == maxEntries:
			return "", fmt.Errorf("the list has over %d separate entries; sort it, or write ranges as FIRST-LAST", maxEntries)
		default:
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b [2]ID) int { return a[0].Compare(b[0]) })
	var ends []ID
	for _, r := range all {
		if n := len(ends); n > 0 && ends[n-1].Add(1) == r[0] {
			ends[n-1] = r[1]
		} else {
			ends = append(ends, r[0], r[1])
		}
	}
	ranges := Ranges(ListOf(ends))
	if err := ranges.Check(); err != nil {
		return "", err
	}
	return ranges, nil
}

// cutRange splits a range into its ends. For a single id or a prefix, it returns that twice.
func cutRange(text string) (from, to string, isRange bool) {
	for _, separator := range []string{"\u2013", "\u2014", "..", " to "} { // word processors make a hyphen a dash
		if from, to, isRange = strings.Cut(text, separator); isRange {
			return from, to, true
		}
	}
	switch parts := strings.SplitN(text, "-", 2*macBytes+1); len(parts) {
	case 2, 2 * macBytes:
		return strings.Join(parts[:len(parts)/2], "-"), strings.Join(parts[len(parts)/2:], "-"), true
	case 1:
		if strings.Count(text, ":") == 1 {
			return strings.Cut(text, ":")
		}
	}
	return text, text, false
}

func parseRange(text string, strict bool) ([2]ID, error) {
	from, to, isRange := cutRange(text)
	if !isRange && strings.Contains(text, "/") {
		return parsePrefix(text)
	}
	from, fromLength, fromHasLength := strings.Cut(strings.TrimSpace(from), "/")
	to, length, hasLength := strings.Cut(strings.TrimSpace(to), "/")
	first, errFirst := parseID(from)
	last, errLast := parseID(to)
	switch err := cmp.Or(errFirst, errLast); {
	case err != nil:
		return [2]ID{}, fmt.Errorf("%w; %s", err, rangeForms)
	case strict && !isRange && isNetmask(first):
		return [2]ID{}, fmt.Errorf("%s is a netmask; write a range as FIRST-LAST, without one", first)
	case strict && (isFibreChannel(from) || isFibreChannel(to)):
		return [2]ID{}, fmt.Errorf("%.100q has eight bytes, like a Fibre Channel name; such ids are not supported. For IPv6, write the first group with four digits", text)
	case first.kind() == ipv4 && last.IsNumber() && last.Lo <= math.MaxUint8:
		return [2]ID{}, fmt.Errorf("in %.100q, write both ends in full: %s-%s", text, first, ID{Lo: first.Lo&^math.MaxUint8 | last.Lo})
	case first.kind() != last.kind():
		return [2]ID{}, fmt.Errorf("in %.100q, %w; write both ends of FIRST-LAST in full", text, errMixed)
	case fromHasLength && fromLength != length, hasLength && !inOnePrefix(from+"/"+length, to):
		return [2]ID{}, fmt.Errorf("%.100q is not a range within one prefix of that length; write %s-%s", text, first, last)
	case first.Compare(last) > 0:
		return [2]ID{}, reversedRange(first, last)
	}
	return [2]ID{first, last}, nil
}

func inOnePrefix(prefix, addr string) bool {
	p, _ := netip.ParsePrefix(prefix)
	a, _ := netip.ParseAddr(addr)
	return p.Contains(a)
}

// parsePrefix returns the addresses that a host can have, except the first, which is usually the gateway's.
func parsePrefix(text string) ([2]ID, error) {
	prefix, ok := parseMasked(text)
	switch {
	case !ok:
		return [2]ID{}, fmt.Errorf("%.60q is not a prefix of IP addresses, such as 10.8.0.0/20; %s", text, rangeForms)
	case prefix != prefix.Masked():
		return [2]ID{}, fmt.Errorf("%.60q is not a prefix without host bits; write %s for the subnet, or %s for one address", text, prefix.Masked(), prefix.Addr())
	}
	first, ok := ofAddr(prefix.Addr())
	if !ok {
		return [2]ID{}, unusableAddress(text)
	}
	hostBits := prefix.Addr().BitLen() - prefix.Bits()
	last := ID{first.Hi | (1<<max(hostBits-64, 0) - 1), first.Lo | (1<<hostBits - 1)}
	if hostBits <= 1 {
		return [2]ID{first, last}, nil
	}
	if prefix.Addr().Is4() {
		last.Lo--
	}
	return [2]ID{first.Add(2), last}, nil
}
