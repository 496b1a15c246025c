package idset

import (
	"fmt"
	"strings"
)

// addressClasses are the resource classes whose names say which addresses they have.
var addressClasses = map[string]kind{
	"IPV4_ADDRESS": ipv4, "CUSTOM_IPV4_ADDRESS": ipv4, "CUSTOM_IPV6_ADDRESS": ipv6, "CUSTOM_MAC_ADDRESS": mac,
}

var addressNames = map[kind]string{ipv4: "IPv4", ipv6: "IPv6", mac: "MAC"}

// CheckUsable returns an error if r has addresses that no holder of the class could use. Stored ranges need not pass it.
func (r Ranges) CheckUsable(class string) error {
	const firstByteShift = 8 * (macBytes - 1)
	for i := range r.Len() {
		first, last := r.At(i)
		if want, known := addressClasses[class]; known && !first.IsNumber() && first.kind() != want {
			return fmt.Errorf("%s is for %s addresses, but %s is not one; give %s addresses another class, such as CUSTOM_%s_ADDRESS",
				class, addressNames[want], first, addressNames[first.kind()], strings.ToUpper(addressNames[first.kind()]))
		}
		// The lowest bit of the first byte marks a multicast address.
		multicast := ID{Lo: max(first.Lo, (first.Lo>>firstByteShift|1)<<firstByteShift)}
		if first.IsMAC() && multicast.Compare(last) <= 0 {
			return fmt.Errorf("%s is a multicast address, which no interface can have; the first byte of each MAC address must be even", multicast)
		}
	}
	return nil
}
