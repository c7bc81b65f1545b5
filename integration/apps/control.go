package main

import (
	"net"
	"path/filepath"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// controlName is the name of the control among the systems.
const controlName = "redis"

// control is one Redis that syncs each write. Applications reach it without a front.
type control struct {
	t      testcluster.T
	listen string
	server *testcluster.Process
}

func startControl(t testcluster.T, o options) *control {
	c := &control{t: t, listen: testcluster.FreeAddr(t)}
	host, port, err := net.SplitHostPort(c.listen)
	must(t, err)
	c.server = testcluster.Execute(t, controlName, filepath.Join(o.dir, "redis.log"), o.redis,
		"--bind", host, "--port", port, "--dir", t.TempDir(), "--save", "", "--appendonly", "yes", "--appendfsync", "always")
	awaitAnswer(t, c.listen)
	return c
}

func (c *control) addr() string { return c.listen }

func (c *control) suffer(s scenario) []string {
	switch s.harm {
	case none:
		time.Sleep(s.lasts)
	case frozen, cutOff, leftBehind:
		c.server.Pause()
		time.Sleep(s.lasts)
		c.server.Continue()
	case killed, diskFull: // With appendfsync always, Redis exits when it cannot write.
		c.server.Kill9()
		time.Sleep(s.lasts)
		c.server.Relaunch()
	case restarted:
		c.server.Term()
		time.Sleep(s.lasts)
		c.server.Relaunch()
	}
	awaitAnswer(c.t, c.listen)
	return nil
}

func awaitAnswer(t testcluster.T, addr string) {
	testcluster.Await(t, addr+" answers", func() bool {
		_, err := testcluster.Ask(addr, "DBSIZE")
		return err == nil
	})
}
