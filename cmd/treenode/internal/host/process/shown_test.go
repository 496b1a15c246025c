package process

import "testing"

func TestMissingProgramIsNamedWithoutArgumentsOrValues(t *testing.T) {
	for program, want := range map[string]string{"./train": "./train", "API_KEY=secret": "API_KEY=...", "python train.py --key secret": "python ..."} {
		if got := ShownName(program); got != want {
			t.Errorf("%s: got %q, want %q", program, got, want)
		}
	}
}
