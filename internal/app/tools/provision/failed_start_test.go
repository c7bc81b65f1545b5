package provision

import (
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// besideRedis is the network of a machine whose own Redis has the proxy's address.
type besideRedis struct{ unplugged }

func (besideRedis) Listen(addr string) (net.Listener, error) {
	if addr == "127.0.0.1:6379" {
		return nil, syscall.EADDRINUSE
	}
	return nil, net.ErrClosed
}

func TestProxyBesideARedis(t *testing.T) {
	file, s := newFolder(t).path(proxyFile), newServer(t)
	s.network = besideRedis{}
	expect(t, s.root, "127.0.0.1:6379 is in use", "", func() error { return s.run(Install{File: file, Start: true}) })

	testenv.Must(t, s.install(file, false))
	testenv.Contains(t, s.printed.String(), "127.0.0.1:6379 is in use")

	s.edit(t, "redoubt-proxy/proxy.env", "LISTEN=127.0.0.1:6379", "LISTEN=127.0.0.1:6420")
	testenv.Must(t, s.install(file, false))
	if printed := s.printed.String(); strings.Contains(printed, "in use") {
		t.Errorf("with another address, it prints:\n%s", printed)
	}
}

// failingSystemctl says yes to the questions in $YES, records all other calls in $CALLS, and starts nothing.
const failingSystemctl = `#!/bin/sh
case $1 in is-*) case $YES in *"<$1 $3>"*) exit 0;; esac; exit 1;; esac
echo "$*" >>"$CALLS"
[ "$1" != enable ]
`

func TestFailedStartLeavesTheUnitsAsTheyWere(t *testing.T) {
	dir := t.TempDir()
	testenv.Must(t, os.Chmod(testenv.WriteFile(t, dir+"/systemctl", failingSystemctl), 0o700))
	t.Setenv("PATH", dir)
	for before, undone := range map[string]string{
		"":                             "disable a b\nstop a b\n",
		"<is-enabled a><is-active b>":  "disable b\nstop a\n",
		"<is-enabled a><is-enabled b>": "stop a b\n",
	} {
		calls := t.TempDir() + "/calls"
		t.Setenv("YES", before)
		t.Setenv("CALLS", calls)
		err := System{}.Enable(t.Context(), []string{"a", "b"})
		if got := testenv.ReadText(t, calls); err == nil || got != "enable --now a b\n"+undone {
			t.Errorf("after %q, the error is %v, and the calls are:\n%s", before, err, got)
		}
	}
}
