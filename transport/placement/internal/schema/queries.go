package schema

// Schemas of query strings, in which every value is a string.
var (
	ListProviders0  = define(func() shape { return providers(0) }, false)
	ListProviders3  = define(func() shape { return providers(3) }, false)
	ListProviders4  = define(func() shape { return providers(4) }, false)
	ListProviders14 = define(func() shape { return providers(14) }, false)
	ListProviders18 = define(func() shape { return providers(18) }, false)

	ListTraits = define(func() shape { return object(shape{"name": anyString(), "associated": anyString()}) }, false)

	Usages9 = define(func() shape {
		return object(shape{"project_id": ownerID(), "user_id": ownerID()}, "project_id")
	}, false)
	Usages38 = define(func() shape {
		return object(shape{
			"project_id": ownerID(), "user_id": ownerID(),
			"consumer_type": shape{"type": "string", "minLength": num("1"), "maxLength": num("255"), "pattern": "^[A-Z0-9_]+$|^all|^unknown$"},
		}, "project_id")
	}, false)
)

func providers(version int) shape {
	properties := shape{"name": anyString(), "uuid": anyUUID()}
	if version >= 3 {
		properties["member_of"] = anyString()
	}
	if version >= 4 {
		properties["resources"] = anyString()
	}
	if version >= 14 {
		properties["in_tree"] = anyUUID()
	}
	if version >= 18 {
		properties["required"] = anyString()
	}
	return object(properties)
}

// Schemas of allocation candidate queries, by the microversion that introduced
// them.
var (
	Candidates10 = define(func() shape { return oneGroup(10) }, false)
	Candidates16 = define(func() shape { return oneGroup(16) }, false)
	Candidates17 = define(func() shape { return oneGroup(17) }, false)
	Candidates21 = define(func() shape { return oneGroup(21) }, false)
	Candidates25 = define(func() shape { return groups(25) }, false)
	Candidates31 = define(func() shape { return groups(31) }, false)
	Candidates33 = define(func() shape { return groups(33) }, false)
	Candidates35 = define(func() shape { return groups(35) }, false)
	Candidates36 = define(func() shape { return groups(36) }, false)
)

func limit() shape {
	return shape{"type": list("integer", "string"), "pattern": "^[1-9][0-9]*$", "minimum": num("1"), "minLength": num("1")}
}

// oneGroup returns the schema of the versions before groups had suffixes.
func oneGroup(version int) shape {
	properties := shape{"resources": anyString()}
	if version >= 16 {
		properties["limit"] = limit()
	}
	if version >= 17 {
		properties["required"] = anyString()
	}
	if version >= 21 {
		properties["member_of"] = anyString()
	}
	return object(properties, "resources")
}

func groups(version int) shape {
	suffix := "([1-9][0-9]*)?$"
	if version >= 33 {
		suffix = "([a-zA-Z0-9_-]{1,64})?$"
	}
	patterns := shape{}
	for _, key := range []string{"resources", "required", "member_of"} {
		patterns["^"+key+suffix] = anyString()
	}
	if version >= 31 {
		patterns["^in_tree"+suffix] = anyString()
	}
	properties := shape{"group_policy": shape{"type": "string", "enum": list("none", "isolate")}, "limit": limit()}
	if version >= 35 {
		properties["root_required"] = anyString()
	}
	if version >= 36 {
		properties["same_subtree"] = anyString()
	}
	return with(object(properties), shape{"patternProperties": patterns})
}
