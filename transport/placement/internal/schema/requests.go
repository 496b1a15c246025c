package schema

// Schemas of the bodies for resource classes and providers.
var (
	ResourceClass = define(func() shape { return object(shape{"name": customName()}, "name") }, false)

	PostProvider = define(func() shape {
		return object(shape{"name": providerName(), "uuid": anyUUID()}, "name")
	}, false)
	PostProvider14 = define(func() shape {
		return object(shape{"name": providerName(), "uuid": anyUUID(), "parent_provider_uuid": parent()}, "name")
	}, false)
	PutProvider   = define(func() shape { return object(shape{"name": providerName()}, "name") }, false)
	PutProvider14 = define(func() shape {
		return object(shape{"name": providerName(), "parent_provider_uuid": parent()}, "name")
	}, false)

	Aggregates   = define(func() shape { return aggregates() }, false)
	Aggregates19 = define(func() shape {
		return object(shape{
			"aggregates": aggregates(), "resource_provider_generation": integer(),
		}, "aggregates", "resource_provider_generation")
	}, false)

	ProviderTraits = define(func() shape {
		return object(shape{
			"traits":                       shape{"type": "array", "items": shape{"type": "string", "minLength": num("1"), "maxLength": num("255")}},
			"resource_provider_generation": integer(),
		}, "traits", "resource_provider_generation")
	}, false)
)

func customName() shape {
	return shape{"type": "string", "pattern": "^CUSTOM_[A-Z0-9_]+$", "maxLength": num("255")}
}

func providerName() shape { return shape{"type": "string", "maxLength": num("200")} }

func parent() shape { return shape{"anyOf": []any{anyUUID(), shape{"type": "null"}}} }

func aggregates() shape {
	return shape{"type": "array", "items": anyUUID(), "uniqueItems": true}
}

// Schemas of the bodies for inventories.
var (
	PostInventory = define(func() shape {
		return object(with(inventoryFields(), shape{
			"resource_class": shape{"type": "string", "pattern": classKey},
		}), "total", "resource_class")
	}, false)
	PutInventory = define(func() shape {
		return object(inventoryFields(), "total", "resource_provider_generation")
	}, false)
	PutInventories = define(func() shape {
		return object(shape{
			"resource_provider_generation": integer(), "inventories": inventories(),
		}, "resource_provider_generation", "inventories")
	}, false)
)

func inventoryFields() shape {
	return shape{
		"resource_provider_generation": integer(),
		"total":                        amount("1"), "reserved": amount("0"), "min_unit": amount("1"),
		"max_unit": amount("1"), "step_size": amount("1"),
		"allocation_ratio": shape{"type": "number", "maximum": num("3.40282e+38")},
	}
}

// inventories allows any member name, so that an unknown class gets its own error.
func inventories() shape {
	return shape{
		"type": "object", "patternProperties": shape{classKey: object(inventoryFields(), "total")},
		"additionalProperties": shape{"type": "object"},
	}
}

// Schemas of the bodies for allocations, by the microversion that introduced them.
var (
	PutAllocations0 = define(func() shape {
		return object(shape{"allocations": allocationList()}, "allocations")
	}, true).onlyWithin(listProviderPointer)
	PutAllocations8 = define(func() shape {
		return object(shape{"allocations": allocationList(), "project_id": ownerID(), "user_id": ownerID()}, "allocations", "project_id", "user_id")
	}, true).onlyWithin(listProviderPointer)
	PutAllocations12 = define(func() shape { return consumer("1", 12) }, true)
	PutAllocations28 = define(func() shape { return consumer("0", 28) }, true)
	PutAllocations34 = define(func() shape { return consumer("0", 34) }, true)
	PutAllocations38 = define(func() shape { return consumer("0", 38) }, true)

	PostAllocations13 = define(func() shape { return consumers("1", 12) }, true)
	PostAllocations28 = define(func() shape { return consumers("1", 28) }, true)
	PostAllocations34 = define(func() shape { return consumers("1", 34) }, true)
	PostAllocations38 = define(func() shape { return consumers("1", 38) }, true)

	Reshaper30 = define(func() shape { return reshaper(28) }, true).onlyWithin("/properties/allocations/")
	Reshaper34 = define(func() shape { return reshaper(34) }, true).onlyWithin("/properties/allocations/")
	Reshaper38 = define(func() shape { return reshaper(38) }, true).onlyWithin("/properties/allocations/")
)

// listProviderPointer locates the provider in the schema of the list format.
const listProviderPointer = "/properties/allocations/items/properties/resource_provider"

func resources() shape {
	return mapping(classKey, shape{"type": "integer", "minimum": num("1")}, "1")
}

func allocationList() shape {
	return shape{"type": "array", "minItems": num("1"), "items": object(shape{
		"resource_provider": object(shape{"uuid": anyUUID()}, "uuid"), "resources": resources(),
	}, "resource_provider", "resources")}
}

// consumer returns the schema of one consumer's request.
func consumer(minProviders string, version int) shape {
	properties := shape{
		"allocations": mapping(uuidKey, object(shape{"resources": resources(), "generation": integer()}, "resources"), minProviders),
		"project_id":  ownerID(), "user_id": ownerID(),
	}
	required := []string{"allocations", "project_id", "user_id"}
	if version >= 28 {
		properties["consumer_generation"] = shape{"type": list("integer", "null"), "additionalProperties": false}
		required = append(required, "consumer_generation")
	}
	if version >= 34 {
		properties["mappings"] = shape{"type": "object", "minProperties": num("1"), "patternProperties": shape{
			"[a-zA-Z0-9_-]{1,64}": shape{"type": "array", "minItems": num("1"), "items": anyUUID()},
		}}
	}
	if version >= 38 {
		properties["consumer_type"] = shape{"type": "string", "pattern": classKey, "minLength": num("1"), "maxLength": num("255")}
		required = append(required, "consumer_type")
	}
	return object(properties, required...)
}

// consumers returns the schema that maps consumers to their requests, which may be
// empty.
func consumers(minConsumers string, version int) shape {
	return mapping(uuidKey, consumer("0", version), minConsumers)
}

func reshaper(version int) shape {
	return object(shape{
		"inventories": mapping(uuidKey, object(shape{
			"resource_provider_generation": integer(), "inventories": inventories(),
		}, "resource_provider_generation", "inventories"), "1"),
		"allocations": consumers("0", version),
	}, "inventories", "allocations")
}
