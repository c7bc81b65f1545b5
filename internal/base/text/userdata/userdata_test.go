package userdata

import "testing"

func TestHide(t *testing.T) {
	for message, want := range map[string]string{
		`the source's LPUSH of the key "a \"b\" it's", database 0`: `the source's LPUSH of the key (redacted), database 0`,
		`["X.SET" "key"]. Abort`:                                   `[(redacted) (redacted)]. Abort`,
		`NOGROUP No such key 'it's' or group 'g' in XACK`:          `NOGROUP No such key (redacted) in XACK`,
		`cut short: "sessi\`:                                       `cut short: (redacted)`,
		`cut short: 'sessi`:                                        `cut short: (redacted)`,
		`the nodes' log has the leader's entries`:                  `the nodes' log has the leader's entries`,
	} {
		if got := Hide(message); got != want {
			t.Errorf("%s became %s", message, got)
		}
	}
}
