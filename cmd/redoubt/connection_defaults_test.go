package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

func TestConnectionDefaults(t *testing.T) {
	t.Chdir(t.TempDir())
	testenv.WriteFile(t, "plain.conf", "\ufeffBIND * -::*\r\nport 7\r\nrequirepass \"a b\"\r\n")
	testenv.WriteFile(t, "tls.conf", "bind 127.0.0.2\nport 0\ntls-port 8\ntls-cert-file c\ntls-key-file k\ntls-ca-cert-file a\n")
	t.Setenv(cacertEnv, "ca")
	const url = "rediss://ann:p%40w@a:1,[::1]:2,c/0\r"
	for _, c := range []struct{ url, flags, want string }{
		{"", "", "127.0.0.1:6379|false||||"},
		{"a,b", "--tls", "a,b|true|||ca|"},
		{url, "", "a:1,[::1]:2,c|true|ann|p@w|ca|"},
		{url, "--addr d -a pw --cacert own", "d|true|ann|pw|own|"},
		{url, "--addr d --user bob", "d|true|bob||ca|"},
		{url, "--addr redis://:pw@d", "d|false||pw||"},
		{url, "--addr redis://d", "d|false||||"},
		{"", "--tls -a pw --addr redis://d", "d|true||pw|ca|"},
		{url, "--config plain.conf", "127.0.0.1:7|false||a b||"},
		{url, "--config tls.conf", "127.0.0.2:8|true|||a|c"},
		{"", "--config tls.conf --addr d --tls=false", "d|false||||"},
	} {
		t.Setenv(urlEnv, c.url)
		args, err := translateHabits(root(), strings.Fields("cluster status "+c.flags))
		testenv.Must(t, err)
		cmd, args, err := root().Find(args)
		testenv.Must(t, err)
		testenv.Must(t, cmd.ParseFlags(args))
		testenv.Must(t, applyConnectionDefaults(cmd, nil))
		var values []string
		for _, name := range []string{"addr", "tls", "user", "password", "cacert", "cert"} {
			values = append(values, cmd.Flag(name).Value.String())
		}
		if got := strings.Join(values, "|"); got != c.want {
			t.Errorf("%q with %s: got %s, want %s", c.url, c.flags, got, c.want)
		}
	}
}

func TestEveryToolReadsTheURL(t *testing.T) {
	nobody := testport.Addr(t)
	for url, want := range map[string]string{
		"redis://:s3cret@" + nobody: nobody, "http://:s3cret@" + nobody: urlEnv, "redis://:s3cret/@" + nobody: "%2F",
	} {
		t.Setenv(urlEnv, url)
		for _, line := range []string{"status", "cluster config get port", "cluster shards", "export -o -", "import --stop", "archive base"} {
			if code, out := runHere(strings.Fields(line)...); code != 1 || !strings.Contains(out, want) || strings.Contains(out, "s3cret") {
				t.Errorf("%s with %s: exit status %d: %s", line, url, code, out)
			}
		}
	}
}
