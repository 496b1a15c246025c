package certcmd

import (
	"io"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/policy"
)

// rolesHelp describes the roles of the default policy.
const rolesHelp = "Roles:\n" +
	"  user     a person: sees the hardware and all claims, and changes only their own claims that end\n" +
	"  member   changes the project's claims that end, and sees nothing else\n" +
	"  reader   with --system, reads everything but the audit\n" +
	"  service  a program such as Nova: changes providers and any claim\n" +
	"  admin    everything, including limits and the cluster"

// warnOfRoles warns of roles that give a token no rights by default.
func (b *identityFlags) warnOfRoles(w io.Writer) {
	known := strings.Join(policy.Roles(), ", ")
	if len(b.roles) == 0 {
		render.Linef(w, "warning: a token without --roles may do nothing by default; the roles are %s", known)
	}
	for _, role := range b.roles {
		switch role = strings.ToLower(role); {
		case !slices.Contains(policy.Roles(), role):
			render.Linef(w, "warning: the role %q gives no rights unless your policy file names it; the roles are %s", role, known)
		case b.project == "" && (role == policy.RoleUser || role == "member"):
			render.Linef(w, "warning: the role %s can claim only with --project", role)
		}
	}
}
