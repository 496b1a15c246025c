package api

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pb33f/libopenapi/datamodel"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// openAPI is the schema of OpenAPI 3.1, which leaves open what a schema in a document is,
// with JSON Schema's for that.
const openAPI = `{
	"$schema": "https://json-schema.org/draft/2020-12/schema",
	"$ref": "https://spec.openapis.org/oas/3.1/schema/2022-10-07",
	"$defs": {"schema": {"$dynamicAnchor": "meta", "$ref": "https://json-schema.org/draft/2020-12/schema"}}
}`

func parsed(t *testing.T, text string) any {
	t.Helper()
	v, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// checkReferences reports the references in part that do not resolve in document.
func checkReferences(document, part any) error {
	var all []error
	switch v := part.(type) {
	case []any:
		for _, of := range v {
			all = append(all, checkReferences(document, of))
		}
	case map[string]any:
		for _, of := range v {
			all = append(all, checkReferences(document, of))
		}
		if ref, ok := v["$ref"].(string); ok {
			at := document
			for step := range strings.SplitSeq(strings.TrimPrefix(ref, "#/"), "/") {
				of, _ := at.(map[string]any)
				at = of[step]
			}
			if at == nil {
				all = append(all, fmt.Errorf("%s leads nowhere", ref))
			}
		}
	}
	return errors.Join(all...)
}

func TestDocumentIsValid(t *testing.T) {
	compiler := jsonschema.NewCompiler()
	for name, text := range map[string]string{"https://spec.openapis.org/oas/3.1/schema/2022-10-07": datamodel.OpenAPI31SchemaData, "openapi": openAPI} {
		if err := compiler.AddResource(name, parsed(t, text)); err != nil {
			t.Fatal(err)
		}
	}
	schema, err := compiler.Compile("openapi")
	if err != nil {
		t.Fatal(err)
	}
	whole := string(documentFile(t))
	for _, c := range []struct{ part, by, complaint string }{
		{"", "", ""},
		{`"3.1.0"`, `"3.0.0"`, "/openapi"},
		{`"in": "query"`, `"in": "body"`, "/in"},
		{`"type": "string"`, `"type": "text"`, "/type"},
		{`"#/components/schemas/Provider"`, `"#/components/schemas/None"`, "#/components/schemas/None leads nowhere"},
		{`"#/components/responses/Error"`, `"#/components/responses/None"`, "#/components/responses/None leads nowhere"},
	} {
		if !strings.Contains(whole, c.part) {
			t.Errorf("the document has no %s", c.part)
		}
		document := parsed(t, strings.Replace(whole, c.part, c.by, 1))
		err := errors.Join(schema.Validate(document), checkReferences(document, document))
		if (err == nil) != (c.complaint == "") || err != nil && !strings.Contains(err.Error(), c.complaint) {
			t.Errorf("%s in place of %s: %v", c.by, c.part, err)
		}
	}
}
