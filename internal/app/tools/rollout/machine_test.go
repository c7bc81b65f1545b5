package rollout

import "testing"

func TestServiceThatKeepsExiting(t *testing.T) {
	for life, want := range map[string]bool{
		"502.5 7 500000000": true,
		"502.5 1 500000000": false, // It was killed once.
		"900.0 7 500000000": false, // It has recovered.
		"502.5":             false, // The machine does not tell.
	} {
		if keepsExiting(life) != want {
			t.Errorf("%s: want %t", life, want)
		}
	}
}
