package policy

// RoleUser is the role for people who share the hardware: they see everything that is claimed, and
// change only their own claims.
const RoleUser = "user"

// Roles returns the roles that the default rules refer to.
func Roles() []string { return []string{RoleUser, "member", "reader", "service", "admin"} }

// userActions are the actions that RoleUser has by default, except on nodes that use Keystone. Some
// clouds give all their tenants a role of that name.
var userActions = []string{
	ReadProviders,
	ReadVocabulary,
	ReadConsumers,
	ReadDescription,
	WriteOwnClaims,
	ReadOwnHistory,
	ReadHours,
}

// grantToUsers adds RoleUser to the expressions of userActions.
func grantToUsers(exprs map[string]string) {
	for _, action := range userActions {
		exprs[action] += " or role:" + RoleUser
	}
}
