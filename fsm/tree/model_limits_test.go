package tree

// held returns a project's usage of a class.
func (m *model) held(l modelLimit) (sum int64) {
	for _, k := range m.consumers {
		for _, a := range k.allocations {
			if k.project == l.project && a.class == l.class {
				sum += a.amount
			}
		}
	}
	return sum
}

// claimWithin is claim with the limits of projects.
func (m *model) claimWithin(claims []ConsumerClaim) Code {
	before := map[modelLimit]int64{}
	for l := range m.limits {
		before[l] = m.held(l)
	}
	usersBefore := m.userUsage()
	if code := m.claim(claims, true, nil); code != 0 || m.beyond {
		return code
	}
	if m.exceedsUserLimit(usersBefore) {
		return CodeLimitExceeded
	}
	for l, most := range m.limits {
		if held := m.held(l); held > before[l] && held > most {
			return CodeLimitExceeded
		}
	}
	return 0
}

func (m *model) setLimit(o SetLimit) Code {
	l := modelLimit{o.Project, o.Class}
	switch {
	case o.Project == "" || o.Amount < NoLimit:
		return CodeInvalid
	case !m.classes[o.Class]:
		return CodeClassNotFound
	}
	if m.limits[l] = o.Amount; o.Amount == NoLimit {
		delete(m.limits, l)
	}
	return 0
}
