package admission

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

type members struct{}

func (members) Member(id string) (fsm.Member, bool) {
	return fsm.Member{Instance: "now"}, id == "known"
}
func (members) Retired(instance string) bool { return instance == "old" }

func TestCheckPeer(t *testing.T) {
	for _, c := range []struct{ id, instance, want string }{
		{"known", "now", "<nil>"},
		{"new", "x", "<nil>"},
		{"self", "x", "taken by this node"},
		{"known", "old", "out of date"},
		{"known", "rejoined", "<nil>"}, // This node may have missed the rejoin.
		{"removed", "old", "<nil>"},    // The leader tells it so.
	} {
		peer := transport.Identity{NodeID: c.id, Instance: c.instance}
		if err := CheckPeer(members{}, "self", peer); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestOnlyChangedNamesAreChecked(t *testing.T) {
	odd := fsm.Member{ID: "a\tb", RaftAddr: "h:1", RespAddr: "$(h):2"}
	testenv.Must(t, CheckNames(odd, odd, "self"))
	for _, m := range []fsm.Member{
		{ID: "a\tb"}, {ID: "a", RaftAddr: "-h:1"}, {ID: "a", RespAddr: odd.RespAddr},
		{ID: "a#" + strings.Repeat("0", 32)}, {ID: "a", ServerID: "b"},
	} {
		if err := CheckNames(m, fsm.Member{}, "self"); !errors.Is(err, api.ErrRefusedOp) {
			t.Errorf("%+v: %v", m, err)
		}
	}
}
