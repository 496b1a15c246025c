package founding

import "github.com/treenode/treenode/internal/lazyregexp"

var authorityName = lazyregexp.New(`^treenode [a-z2-7]{8} (API|peers)$`)

// IsInitAuthority reports whether a CA's common name is one that "treenode init" generates. The machines
// of such a cluster get their certificates and tokens by invitation.
func IsInitAuthority(commonName string) bool { return authorityName.MatchString(commonName) }
