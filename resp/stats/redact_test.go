package stats

import (
	"bytes"
	"testing"
)

func TestRedactKnowsEachPlaceOfAPassword(t *testing.T) {
	for _, line := range []string{
		"AUTH user secret", "HELLO 3 AUTH user secret", "ACL SETUSER u >secret", "MIGRATE h 1 k 0 9 AUTH secret",
		"CONFIG SET timeout 1 masterauth secret", "CONFIG SET requirepas secret",
		"SENTINEL SET mymaster auth-pass secret", "SENTINEL CONFIG SET sentinel-pass secret",
	} {
		if got := bytes.Join(Redact(bytes.Fields([]byte(line))), []byte(" ")); bytes.Contains(got, []byte("secret")) {
			t.Errorf("%s", got)
		}
	}
}
