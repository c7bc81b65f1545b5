package main

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestPackagedUnit runs the unit's command with the packaged settings, as systemd would, but without the sandbox.
func TestPackagedUnit(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1, Password: password})
	dir := t.TempDir()
	settings := strings.NewReplacer(
		"\nNODES=", "\nNODES="+c.Nodes[0].StandaloneAddr, "# REDOUBT_PASSWORD=SECRET", "REDOUBT_PASSWORD="+password,
		"127.0.0.1:6379", testcluster.FreeAddr(t), "/run/redoubt-proxy", dir,
	).Replace(testenv.ReadText(t, "../../deploy/package/proxy.env"))
	notices, err := net.ListenPacket("unixgram", filepath.Join(dir, "notify"))
	testenv.Must(t, err)
	defer notices.Close()
	command := []string{"env", "NOTIFY_SOCKET=" + notices.LocalAddr().String()}
	values := map[string]string{}
	for _, line := range regexp.MustCompile(`(?m)^(\w+)=(.*)$`).FindAllStringSubmatch(settings, -1) {
		values[line[1]] = line[2]
		command = append(command, line[0])
	}
	unit := testenv.ReadText(t, "../../deploy/systemd/redoubt-proxy.service")
	args := regexp.MustCompile(`ExecStart=/usr/bin/redoubt (.*)`).FindStringSubmatch(unit)[1]
	command = append(command, testcluster.Binary(t))
	command = append(command, strings.Fields(os.Expand(args, func(name string) string { return values[name] }))...)
	p := testcluster.Execute(t, "proxy", filepath.Join(dir, "log"), command...)

	notice := make([]byte, 100)
	testenv.Must(t, notices.SetDeadline(time.Now().Add(testcluster.AwaitTimeout)))
	_, _, err = notices.ReadFrom(notice)
	testenv.Must(t, err)
	testenv.Contains(t, string(notice), "READY=1")
	socket, err := net.Dial("unix", filepath.Join(dir, "proxy.sock"))
	testenv.Must(t, err)
	_ = socket.Close()
	testcluster.Await(t, "the proxy serves a client", func() bool {
		conn, err := respclient.Dial(strings.Split(values["LISTEN"], ",")[0])
		testenv.Must(t, err)
		defer conn.Close()
		v, _ := conn.Do("AUTH", password)
		return v.Str == "OK"
	})
	if exit := p.Term(); exit.Code != 0 {
		t.Errorf("exit status %d", exit.Code)
	}
}
