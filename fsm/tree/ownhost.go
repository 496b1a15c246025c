package tree

import "strings"

// OnHost reports whether the provider is the named host or lies below it. A host that an operator has
// put below another one belongs only to its own agent, if it has a stored one.
func (p Provider) OnHost(host string) bool { return p.s.onHost(p.r, host) }

func (t *tables) onHost(p *provider, host string) bool {
	for ; p.number != 0; p = t.recordOrNone(p.parent) {
		if p.name == host {
			return true
		}
		if _, otherHost := t.users.get(agentPrefix + p.name); otherHost {
			return false
		}
	}
	return false
}

// checkOwnHost compares each provider that the transaction wrote with its previous state, and rejects
// the result if the host's agent may not cause it; see OwnHost. The order and number of operations do
// not matter.
func (d *draft) checkOwnHost(host string) error {
	for _, w := range d.providerLog {
		before, _ := d.base.providers.get(w.key)
		after, _ := d.providers.get(w.key)
		if problem := d.ownHostViolation(host, before, after); problem != "" {
			return reject(CodeForbidden, "this credential is for the agent of host %s, which may not %s", host, problem)
		}
	}
	return nil
}

// ownHostViolation describes what is wrong with the change to a provider, or returns "". before is nil
// for a created provider, and after for a removed one.
func (d *draft) ownHostViolation(host string, before, after *provider) string {
	switch {
	case before != nil && !d.base.onHost(before, host):
		return "change provider " + before.name
	case before != nil && before.name == host && (after == nil || after.name != host || after.parent != before.parent):
		return "remove, rename or move the host" // each would get it out of an operator's cordon
	case before != nil && before.cordon != nil && !isAgentReason(before.cordon.Reason) && (after == nil || after.cordon != before.cordon):
		return "lift the operator's cordon on " + before.name
	case after == nil:
		return ""
	case !d.onHost(after, host):
		return "put provider " + after.name + " outside that host"
	case after.cordon != nil && !isAgentReason(after.cordon.Reason) && (before == nil || after.cordon != before.cordon):
		return "set a cordon as an operator"
	case before != nil && before.name == after.name:
		return ""
	case after.name == host && after.parent != 0:
		return "put the host below another provider; an administrator can move it there"
	case after.name != host && !strings.HasPrefix(after.name, host+"_"):
		return "use the name " + after.name + ", which does not start with " + host + "_"
	}
	return ""
}
