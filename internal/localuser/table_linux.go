package localuser

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// This file reads the table of TCP sockets in /proc/net, which also exists where sock_diag does not, as under gVisor.

// The columns of the table; see proc_net(5).
const localColumn, remoteColumn, stateColumn, uidColumn, inodeColumn = 1, 2, 3, 7, 9

// tableReads is how often a socket is looked for. Linux may skip a row if others go while the table is being read.
const tableReads = 3

// A tableRow describes a socket.
type tableRow struct {
	uid                     int
	isEstablished, isClosed bool
}

// ownerByTable is ownerOf, at a cost that grows with the number of sockets.
func ownerByTable(from, to netip.AddrPort) (uid int, _ error) {
	row, err := findInTable(from, to)
	if row.isClosed {
		return 0, errNoOwner
	}
	return row.uid, err
}

// findInTable returns the socket that is bound to from and connected to to, or errNoOwner. If to has port 0, that is a listener.
func findInTable(from, to netip.AddrPort) (row tableRow, err error) {
	for range tableReads {
		if from.Addr().Unmap().Is4() {
			if row, err = findInFile("/proc/net/tcp", from, to, netip.Addr.Unmap); !errors.Is(err, errNoOwner) {
				return row, err
			}
		}
		// An IPv6 socket can have IPv4 addresses. The file is missing if IPv6 is turned off.
		row, err = findInFile("/proc/net/tcp6", from, to, func(a netip.Addr) netip.Addr { return netip.AddrFrom16(a.As16()) })
		if !errors.Is(err, errNoOwner) && !errors.Is(err, fs.ErrNotExist) {
			return row, err
		}
	}
	return tableRow{}, errNoOwner
}

// findInFile searches the table of one address family. inFamily converts an address to that family.
func findInFile(path string, from, to netip.AddrPort, inFamily func(netip.Addr) netip.Addr) (tableRow, error) {
	file, err := os.Open(path)
	if err != nil {
		return tableRow{}, err
	}
	defer file.Close() //nolint:errcheck // it was only read
	local, remote := tableAddress(inFamily(from.Addr()), from.Port()), tableAddress(inFamily(to.Addr()), to.Port())
	if to.Port() == 0 {
		remote = ":0000"
	}
	rows := bufio.NewScanner(file)
	for rows.Scan() {
		columns := strings.Fields(rows.Text())
		if len(columns) > inodeColumn && columns[localColumn] == local && strings.HasSuffix(columns[remoteColumn], remote) {
			uid, err := strconv.Atoi(columns[uidColumn])
			return tableRow{uid: uid, isEstablished: columns[stateColumn] == "01", isClosed: columns[inodeColumn] == "0"}, err
		}
	}
	if err := rows.Err(); err != nil {
		return tableRow{}, err
	}
	return tableRow{}, errNoOwner
}

// tableAddress formats an address as the table does: as words of 32 bits in the machine's byte order.
func tableAddress(addr netip.Addr, port uint16) string {
	var text []byte
	for word := range slices.Chunk(addr.AsSlice(), 4) {
		text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(word))
	}
	return fmt.Sprintf("%s:%04X", text, port)
}
