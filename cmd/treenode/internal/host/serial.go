package host

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/google/uuid"

	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

// ClassID is the resource class under which a provider lists what its hardware
// is known by, as named devices without an inventory. Each identifier is
// "<kind>:<value>"; a thing has at most one value of most kinds.
const ClassID = customPrefix + "HARDWARE_ID"

// The kinds of identifiers.
const (
	KindHost  = "host"  // the UUID that the host's own provider would have
	KindBoard = "board" // a hash of the mainboard's UUID; some makers give many boards the same
	kindNet   = "net"   // the permanent address of a network adapter
	KindGPU   = "gpu"   // what the maker's driver calls the GPU
	kindPCI   = "pci"   // the PCI Express serial number
	KindDisk  = "disk"  // the world wide name
	kindPart  = "serial"
)

// hasUUID is how drivers tell one device from all others, such as GPU-5ca1ab1e-….
var hasUUID = lazyregexp.New(`(?i)[0-9a-f]{8}-([0-9a-f]{4}-){3}[0-9a-f]{12}`)

// IsUnique reports whether only one thing anywhere has this identifier: unlike an address on a
// bus, and unlike serial numbers, which some makers repeat.
func IsUnique(class, identifier string) bool {
	if class != ClassID {
		return hasUUID.MatchString(identifier)
	}
	kind, _, _ := strings.Cut(identifier, ":")
	return slices.Contains([]string{KindHost, kindNet, KindGPU, KindDisk}, kind)
}

// idLenMax leaves room for the kind in the 255 bytes that an identifier may have.
const idLenMax = 200

const dmiDir = "/sys/class/dmi/id"

// meaningless are serial numbers that nobody filled in.
var meaningless = lazyregexp.New(`(?i)^[0fx ._:-]*$|\?|^(0x)?(none|null|default string|to be filled.*|not specified|system serial number|0?123456789)$`)

// identifier reads one from a file, or nothing: most machines lack most of
// these files, and some are for root alone.
func (r *reading) identifier(kind, file string) []string {
	text, err := r.root.text(file)
	if err != nil {
		return nil
	}
	return identifierOf(kind, text)
}

func identifierOf(kind, value string) []string {
	value = strings.TrimSpace(value)
	odd := func(c rune) bool { return c == unicode.ReplacementChar || !unicode.IsPrint(c) }
	number := strings.TrimPrefix(strings.TrimPrefix(value, "eui."), "naa.")
	if len(value) > idLenMax || meaningless.MatchString(number) || strings.ContainsFunc(value, odd) {
		return nil
	}
	return []string{kind + ":" + value}
}

// readBoard reads what the whole machine is known by, besides its machine-id.
func (r *reading) readBoard() {
	if text, err := r.root.text(dmiDir + "/product_uuid"); err == nil {
		if id, err := uuid.Parse(text); err == nil && !meaningless.MatchString(text) {
			r.ids = append(r.ids, KindBoard+":"+seedOf(KindBoard, id.String()).String())
		}
	}
	names, err := r.root.list("/sys/class/net")
	if err != nil {
		return
	}
	for _, name := range names {
		dir := path.Join("/sys/class/net", name)
		if len(r.ids) < idsMax && r.root.exists(dir+"/device") && !r.root.exists(dir+"/device/physfn") {
			r.ids = append(r.ids, r.permanentAddress(dir)...)
		}
	}
}

// idsMax bounds what a host lists of itself.
const idsMax = 16

// permanentAddress is that of a network interface, also while it is part of a
// bond, which gives all its parts one address.
func (r *reading) permanentAddress(dir string) []string {
	if id := r.identifier(kindNet, dir+"/bonding_slave/perm_hwaddr"); id != nil {
		return id
	}
	if how, err := r.root.text(dir + "/addr_assign_type"); err != nil || how != "0" { // 0: as the maker gave it
		return nil
	}
	return r.identifier(kindNet, dir+"/address")
}

// pciIDs reads what a PCI device is known by in whatever slot it is.
func (r *reading) pciIDs(f PCIFunction) []string {
	dir := path.Join(pciDir, f.Address)
	var ids []string
	for _, file := range []string{"/unique_id", "/device_uid"} { // amdgpu, xe
		ids = append(ids, r.identifier(KindGPU, dir+file)...)
	}
	if text, err := r.root.text("/proc/driver/nvidia/gpus/" + f.Address + "/information"); err == nil {
		for line := range strings.Lines(text) {
			if value, is := strings.CutPrefix(line, "GPU UUID:"); is {
				ids = append(ids, identifierOf(KindGPU, value)...)
			}
		}
	}
	if names, err := r.root.list(dir + "/net"); err == nil {
		for _, name := range names {
			ids = append(ids, r.permanentAddress(path.Join(dir, "net", name))...)
		}
	}
	for _, id := range r.identifier(kindPCI, dir+"/serial_number") {
		ids = append(ids, id+"."+f.Address[len(f.Address)-1:]) // the functions of a card share it
	}
	return ids
}

// diskIDs are what a disk is known by besides its world wide name.
func (r *reading) diskIDs(dir, wwid string) []string {
	if wwid != "" {
		return identifierOf(KindDisk, wwid)
	}
	for _, file := range []string{"/serial", "/device/serial"} { // virtio, NVMe
		if id := r.identifier(kindPart, dir+file); id != nil {
			return id
		}
	}
	return nil
}

// unique takes away the identifiers that several things of the machine have:
// they tell none of them apart.
func (r *reading) unique() {
	count := map[string]int{}
	each := func(do func(ids []string) []string) {
		for i := range r.PCI {
			r.PCI[i].IDs = do(r.PCI[i].IDs)
		}
		for i := range r.Disks {
			r.Disks[i].IDs = do(r.Disks[i].IDs)
		}
	}
	each(func(ids []string) []string {
		for _, id := range ids {
			count[id]++
		}
		return ids
	})
	each(func(ids []string) []string {
		return slices.DeleteFunc(ids, func(id string) bool { return count[id] > 1 })
	})
}

// identify lists identifiers on a provider.
func identify(p *wire.PopulateProvider, ids []string) {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	for _, id := range ids {
		p.Resources[ClassID] = append(p.Resources[ClassID], wire.Device{Identifier: id})
	}
}
