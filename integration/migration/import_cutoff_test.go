package migration

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/cutoff"
	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// startCutOffSource starts a Redis with a library, two databases, and a list that an import builds in parts.
func startCutOffSource(t *testing.T, more ...string) (string, *respclient.Conn) {
	addr := startSource(t, append(more, "--enable-debug-command", "yes", "--rdbcompression", "no")...)
	redis := talk.Dial(t, addr)
	talk.SendAll(t, redis, []string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"},
		[]string{"MSET", "a", "1", "b", "2"}, []string{"SELECT", "1"},
		[]string{"EVAL", "for i = 1, 43 do redis.call('rpush', 'list', i .. string.rep('x', 100000)) end", "0"}, []string{"SAVE"})
	return addr, redis
}

func TestCopyCutOff(t *testing.T) {
	testenv.FullOnly(t, "TestImportFiles")
	t.Parallel()
	for _, way := range []string{"file --merge", "file --replace", "scan --replace"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			source, redis := startCutOffSource(t, "--rename-command", "PSYNC", "")
			kind, flag, _ := strings.Cut(way, " ")
			if kind == "file" {
				source = filepath.Join(oracle.DirOf(t, redis), "dump.rdb")
			}
			addr := testnode.Start(t)
			ours := talk.Dial(t, addr)
			cutoff.Sweep{
				First: 20, Later: 10,
				Prepare: func() []string {
					talk.SendAll(t, ours, []string{"FLUSHALL"}, []string{"FUNCTION", "FLUSH"})
					return []string{"import", source, "--addr", addr, flag}
				},
				Check: func(last cutoff.Result) error {
					if last.Status != 0 || talk.MustDo(t, ours, "FCALL", "f", "0").Int != 1 {
						return errors.New("it has failed, or the library is missing")
					}
					dataset.Same(t, redis, ours)
					return nil
				},
			}.Run(t)
		})
	}
}

const relayMarker = "redoubt:import:live"

func TestCutOverCutOff(t *testing.T) {
	testenv.FullOnly(t, "TestCutOverRefuses")
	t.Parallel()
	t.Run("live", func(t *testing.T) {
		t.Parallel()
		sweepCutOver(t, startSource(t), testnode.Start(t))
	})
	t.Run("relay", func(t *testing.T) {
		t.Parallel()
		s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
		sweepCutOver(t, startSource(t), s.Owner(relayMarker).Leader().RespAddr)
	})
}

func sweepCutOver(t *testing.T, source, addr string) {
	redis := talk.Dial(t, source)
	const counter = "{" + relayMarker + "}round"
	round := 0
	cutoff.Sweep{
		First: 10, Later: 15,
		Prepare: func() []string {
			round++
			talk.SendAll(t, talk.Dial(t, addr), []string{"FLUSHALL"})
			talk.SendAll(t, redis, []string{"CLIENT", "UNPAUSE"}, []string{"CONFIG", "SET", "min-replicas-to-write", "0"}, []string{"INCR", counter})
			return []string{"import", source, "--addr", addr, "--cut-over", "--remove-all-data"}
		},
		Between: func(cutoff.Result) {
			// The next run would wait long for a killed relay to answer, and then refuse in the same way.
			ours := talk.Dial(t, addr)
			if talk.MustDo(t, ours, "HEXISTS", relayMarker, "owner").Int == 1 {
				testenv.Contains(t, operator.FailedImport(t, source, "--addr", addr), "redoubt import --stop")
				talk.SendAll(t, ours, []string{"DEL", relayMarker})
			}
		},
		Check: func(last cutoff.Result) error {
			if last.Status != 0 && !strings.Contains(last.Output, "If that cut-over was interrupted") {
				return errors.New("it has failed, and does not say what to do")
			}
			talk.SendAll(t, redis, []string{"CLIENT", "UNPAUSE"})
			here, there := talk.MustDo(t, talk.Dial(t, addr), "INCRBY", counter, "0"), talk.MustDo(t, redis, "INCRBY", counter, "0")
			if here.Int != int64(round) || !strings.HasPrefix(there.Str, "NOREPLICAS") {
				return fmt.Errorf("in round %d a write gets %s from the cluster, and %s from the source", round, here.Text(), there.Text())
			}
			return nil
		},
	}.Run(t)
}
