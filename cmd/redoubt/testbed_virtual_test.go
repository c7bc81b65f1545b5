package main

import (
	"context"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/testkit/nodesim"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// virtualBed runs whole nodes and commands in this process under virtual time, so a busy machine makes no timeout
// expire. It cannot run commands that are servers, because a process may build only one table of commands.
type virtualBed struct {
	t      *testing.T
	lab    *nodesim.Lab
	linked []*nodesim.Node
}

// To build a second table of commands would disturb the servers that run in this process, so all share one.
func init() { resptest.Table = server.CommandTable }

// oneSimulation keeps simulations, which never idle, from taking all cores from the tests of processes.
var oneSimulation sync.Mutex

func inVirtualTime(t *testing.T, test func(*testing.T, testbed)) {
	t.Helper()
	oneSimulation.Lock()
	defer oneSimulation.Unlock()
	nodesim.RunLab(t, func(t *testing.T, lab *nodesim.Lab) { test(t, &virtualBed{t: t, lab: lab}) })
}

func (bed *virtualBed) add(id string, linked bool) *bedNode {
	n := bed.lab.Add(id)
	if linked {
		bed.linked = append(bed.linked, n)
	}
	return &bedNode{lifecycle: n, t: bed.t, bed: bed, id: id, resp: n.RespAddr, standalone: n.StandaloneAddr}
}

func (bed *virtualBed) cut()           { bed.lab.CutOff(bed.linked...) }
func (bed *virtualBed) mend()          { bed.lab.CutOff() }
func (bed *virtualBed) newDir() string { return bed.lab.NewDir() }

func (bed *virtualBed) access() clusterclient.Options {
	return clusterclient.Options{Network: bed.lab.Network()}
}

func (bed *virtualBed) run(t testing.TB, args ...string) (stdout, stderr string, status int) {
	ctx, cancel := context.WithTimeout(t.Context(), processTimeout)
	defer cancel()
	var out, errs testenv.Output
	cmd := root()
	cmd.SetContext(context.WithValue(ctx, simulationKey{}, simulation{bed.lab.Network()}))
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	status = executeArgs(cmd, args)
	if ctx.Err() != nil {
		t.Errorf("%q has not ended in time:\n%s%s", args, &out, &errs)
	}
	return out.String(), errs.String(), status
}
