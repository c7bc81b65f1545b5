package fsm

import (
	"bytes"
	"io"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A Redis replica or redis-cli --rdb gets the visible snapshot, and needs only PSYNC for that.
func TestExportHasNoSecrets(t *testing.T) {
	r := newReplicas(t)
	r.apply(EntryCalls, command.AppendCall(nil, 0, acl.SetCall("admin", acl.Defaults{}, []string{"on", "#" + acl.Hash("user-password")})))
	importStep(t, r, ImportStep{Begin: &ImportSource{Host: "source", Password: "source-password"}})
	whole := r.m[0].Snapshot()
	visible, err := whole.Visible()
	testenv.Must(t, err)
	has := func(s io.WriterTo, text string) bool {
		var file bytes.Buffer
		_, err := s.WriteTo(&file)
		testenv.Must(t, err)
		return bytes.Contains(file.Bytes(), []byte(text))
	}
	for _, secret := range []string{"source-password", acl.Hash("user-password")} {
		if !has(whole, secret) || has(visible, secret) {
			t.Errorf("%s must be in the node's own snapshot only", secret)
		}
	}
}
