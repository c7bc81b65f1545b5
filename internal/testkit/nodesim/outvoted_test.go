package nodesim

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A bit flips in the memory of a node. Its clients get an error that names the way on, and that way works.
func TestClientsOfAnOutvotedNode(t *testing.T) {
	RunLab(t, func(t *testing.T, lab *Lab) {
		w, nodes := lab.w, []*Node{lab.Add("n1"), lab.Add("n2"), lab.Add("n3")}
		flags := []string{"--compare-interval", "5", "--follower-read-consistency", "local"}
		nodes[0].Start(append(flags, "--bootstrap")...)
		flags = append(flags, "--join", nodes[0].RespAddr)
		nodes[1].Start(flags...)
		nodes[2].Start(flags...)
		odd, admin := nodes[2], &clusterclient.Admin{Options: clusterclient.Options{Network: lab.Network()}}
		await := func(addr, line, want string) {
			t.Helper()
			var got string
			if !w.await(settleLimit, func() bool {
				v, err := admin.Do(w.ctx, addr, strings.Fields(line)...)
				got = fmt.Sprint(v.Str, err)
				return strings.Contains(got, want)
			}) {
				t.Fatalf("%s at %s: %s, want %s", line, addr, got, want)
			}
		}
		await(odd.RespAddr, "INFO raft", "raft_voters:3")
		await(nodes[0].StandaloneAddr, "SET k right", "OK")
		await(odd.RespAddr, "GET k", "right")
		blocked, err := clusterclient.Dial(w.ctx, odd.StandaloneAddr, admin.Options)
		testenv.Must(t, err)
		defer blocked.Close()
		testenv.Must(t, blocked.SendRaw([]byte("BLPOP jobs 0\r\n")))
		await(odd.RespAddr, "INFO clients", "blocked_clients:1")

		m, header := w.nodeOf(odd.m).Machine(), fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryCalls})
		testenv.Must(t, m.Apply(m.Index(), command.AppendCall(header, 0, bytes.Fields([]byte("SET k wrong"))), nil))
		const cause = "its data differ from those of n1 and n2"
		for _, line := range []string{"GET k", "EVAL return(1) 0", "SCAN 0", "PSYNC ? -1", "REDOUBT BACKUP"} {
			await(odd.RespAddr, line, cause)
		}
		await(nodes[0].RespAddr, "REDOUBT STATUS", "it serves no data and does not lead, because "+cause)
		await(odd.RespAddr, "INFO clients", "blocked_clients:0")
		for _, line := range []string{"GET k", "INCR n"} {
			if v, err := admin.Do(w.ctx, odd.StandaloneAddr, strings.Fields(line)...); err == nil {
				t.Errorf("%s at the standalone port: %+v", line, v)
			}
		}
		odd.Kill()
		odd.Start(flags...)
		await(odd.RespAddr, "GET k", "right")
	})
}
