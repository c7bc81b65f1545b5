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

type host struct{ leading bool }

func (h host) Leading() bool         { return h.leading }
func (host) Voters() map[string]bool { return map[string]bool{"known": true, "unrecorded": true} }

type members struct{}

func (members) Member(id string) (fsm.Member, bool) {
	return fsm.Member{Instance: "now"}, id == "known"
}
func (members) Retired(instance string) bool { return instance == "old" }

func TestCheckPeer(t *testing.T) {
	self := transport.Identity{NodeID: "self", ClusterID: "c"}
	for _, c := range []struct {
		id, instance, cluster string
		leading               bool
		want                  string
	}{
		{"known", "now", "c", true, "<nil>"},
		{"new", "x", "", true, "<nil>"},
		{"self", "x", "c", false, "taken by this node"},
		{"known", "old", "c", false, "out of date"},
		{"known", "rejoined", "c", false, "<nil>"}, // A follower may have missed the rejoin.
		{"known", "rejoined", "c", true, "lost or replaced"},
		{"known", "empty", "", false, "lost or replaced"},
		{"unrecorded", "empty", "", false, "lost or replaced"},
	} {
		peer := transport.Identity{NodeID: c.id, Instance: c.instance, ClusterID: c.cluster}
		if err := CheckPeer(host{c.leading}, members{}, self, peer); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestOnlyChangedNamesAreChecked(t *testing.T) {
	odd := fsm.Member{ID: "a\tb", RaftAddr: "h:1", RespAddr: "$(h):2"}
	testenv.Must(t, CheckNames(odd, odd, "self"))
	for _, m := range []fsm.Member{{ID: "a\tb"}, {ID: "a", RaftAddr: "-h:1"}, {ID: "a", RespAddr: odd.RespAddr}} {
		if err := CheckNames(m, fsm.Member{}, "self"); !errors.Is(err, api.ErrRefusedOp) {
			t.Errorf("%+v: %v", m, err)
		}
	}
}
