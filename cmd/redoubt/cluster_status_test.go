package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func TestStatusText(t *testing.T) {
	var b bytes.Buffer
	st := &cluster.ClusterStatus{ClusterID: "c1", LeaderID: "n1", Term: 7, Quorum: 1, Members: []cluster.MemberStatus{
		{ID: "n1", RespAddr: "a:1", RaftAddr: "a:2", Role: "leader", Voter: true, State: "leader", Drained: true, AppliedIndex: 9, Version: "1"},
		{ID: "n2", RaftAddr: "b:2", Role: "follower", State: "unreachable", LastContactMillis: -1},
		{ID: "n3", RespAddr: "c:1", RaftAddr: "c:2", Role: "follower", State: "follower", Standby: true, LastContactMillis: 12, AppliedIndex: 5, Lag: 4, Version: "1"},
		{ID: "n4", RespAddr: "d:1", RaftAddr: "d:2", Role: "follower", State: "unreachable", LastContactMillis: -1, AppliedIndex: 3, Lag: 6, StaleMillis: 61234, Version: "1"},
	}}
	testenv.Must(t, printStatus(&b, st))
	want := `cluster c1, leader n1, term 7, majority 1 of 1 voters

ID  RESP  RAFT  ROLE      VOTER  STATE             CONTACT  APPLIED         LAG  VERSION
n1  a:1   a:2   leader    yes    leader,drained    0s       9               0    1
n2  ?     b:2   follower  no     unreachable       -        -               -    ?
n3  c:1   c:2   follower  no     follower,standby  12ms     5               4    1
n4  d:1   d:2   follower  no     unreachable       -        3 (1m1.2s ago)  6    1
`
	if b.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &b, want)
	}
	b.Reset()
	if err := printStatus(&b, &cluster.ClusterStatus{NodeID: "n9"}); err != nil || b.String() != "node n9 is not in a cluster yet\n" {
		t.Errorf("%q, %v", &b, err)
	}
}

// Strings that come from nodes must not inject terminal escapes or extra lines.
func TestHostileText(t *testing.T) {
	bad := "n\x1b[2J1\nn2\u009b \u202e\x7f"
	st := &cluster.ClusterStatus{ClusterID: bad, LeaderID: bad, Problems: []string{bad}, Members: []cluster.MemberStatus{
		{ID: bad, RespAddr: bad, RaftAddr: bad, Role: bad, State: bad, Version: bad, Diverged: []string{bad}, Problems: []string{bad}},
	}}
	var status, top, said bytes.Buffer
	cmd := new(cobra.Command)
	cmd.SetOut(&said)
	err := errors.Join(printStatus(&status, st), printTop(&top, st, 80), report(cmd, "drain", bad, "%s is drained", bad))
	said.WriteString(terminal.ErrorText(&clusterclient.Refusal{Text: bad}) + "\n")
	for _, out := range []struct {
		lines int
		text  string
	}{{7, status.String()}, {4, top.String()}, {3, said.String()}} {
		if strings.Count(out.text, "\n") != out.lines || strings.ContainsAny(out.text, "\x1b\u009b\u202e\x7f") || err != nil {
			t.Errorf("%q, %v", out.text, err)
		}
	}
}

func TestStatusShowsRemovalAndImport(t *testing.T) {
	var b bytes.Buffer
	st := &cluster.ClusterStatus{NodeID: "n3", ClusterID: "c1", Members: []cluster.MemberStatus{{ID: "n1"}}}
	for state, want := range map[string]string{
		"removed": "node n3 was removed from cluster c1,",
		"joining": "node n3 is still joining its cluster, so this view is out of date",
		"":        "node n3 was removed from its cluster or is still joining it, so this view is out of date",
	} {
		asked := resptest.Fake(t, func(words []string) string {
			text, _ := json.Marshal(st)
			if words[0] == "INFO" {
				text = []byte("raft_state:" + state)
			}
			return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
		})
		o, err := clusteradmin.FetchOverview(t.Context(), &clusterclient.Admin{Addr: asked})
		testenv.Must(t, err)
		if err := printOverview(&b, o); err != nil || !strings.HasPrefix(b.String(), want) {
			t.Errorf("%q, %v", &b, err)
		}
		b.Reset()
	}
	testenv.Must(t, printStatus(&b, &cluster.ClusterStatus{NodeID: "n3", CalledBy: "node n1 of cluster c1"}))
	testenv.Contains(t, b.String(), "as far as it has heard; see its log")
	role := "slave"
	leader := resptest.Fake(t, func([]string) string {
		w := wire.NewWriter()
		w.BulkString("# Replication\r\nrole:" + role + "\r\nmaster_host:10.9.8.7\r\nmaster_port:6379\r\nmaster_link_status:up\r\n")
		return string(w.Bytes())
	})
	st = &cluster.ClusterStatus{LeaderID: "n1", Members: []cluster.MemberStatus{{ID: "n1", RespAddr: leader, State: "leader"}}}
	b.Reset()
	a := &clusterclient.Admin{Addr: leader}
	if err := printImport(t.Context(), &b, a, st); err != nil || !strings.Contains(b.String(), "the Redis at 10.9.8.7:6379 (link up)") {
		t.Errorf("%q, %v", &b, err)
	}
	role = "master"
	b.Reset()
	if err := printImport(t.Context(), &b, a, st); err != nil || b.Len() > 0 {
		t.Errorf("%q, %v", &b, err)
	}
}
