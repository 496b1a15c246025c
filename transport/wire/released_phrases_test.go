package wire

import "testing"

func TestWhy(t *testing.T) {
	for _, c := range []struct {
		err    Error
		reason Reason
		value  string
	}{
		{Error{Code: CodeInvalid, Message: `"x" is not a UUID`, Reason: ReasonUnknownField, Value: "y"}, ReasonUnknownField, "y"},
		{Error{Code: CodeInvalid, Message: `"job" is not a UUID`}, ReasonNotUUID, "job"},
		{Error{Code: CodeInvalid, Message: `"gpu" is neither a standard name nor of the form CUSTOM_[A-Z0-9_]+`}, ReasonInvalidName, "gpu"},
		{Error{Code: CodeNothingFits, Message: "what is free is reserved for earlier claims (1 waiting)"}, ReasonReserved, ""},
		{Error{Code: CodeClassNotFound, Message: `no resource class "VCP"; did you mean VCPU?`}, ReasonMisspelled, "VCP"},
		{Error{Code: CodeTraitNotFound, Message: `no trait "X"`}, "", "X"},
		{Error{Code: CodeInvalid, Message: `"a\"b" is not a UUID`}, ReasonNotUUID, `a"b`},
		{Error{Code: CodeDuplicateName, Message: `a provider is called "did you mean"`}, "", "did you mean"},
		{Error{Code: CodeInvalid, Message: `"did you mean" may hold only the characters A-Z, 0-9 and _`}, ReasonInvalidName, "did you mean"},
		{Error{Code: CodeTraitNotFound, Message: `no trait "did you mean"`}, "", "did you mean"},
		{Error{Code: CodeForbidden, Message: `"reserved" is forbidden`}, "", ""},
	} {
		if reason, value := c.err.Why(); reason != c.reason || value != c.value {
			t.Errorf("Why of %v = %q, %q; want %q, %q", &c.err, reason, value, c.reason, c.value)
		}
	}
}
