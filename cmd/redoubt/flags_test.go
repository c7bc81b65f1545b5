package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
)

func TestClusterFlags(t *testing.T) {
	for _, tc := range []struct {
		a    clusterclient.Admin
		want string
	}{
		{clusterclient.Admin{Addr: "a:b:c"}, "--addr"},
		{clusterclient.Admin{Addr: "localhost:1", Options: clusterclient.Options{User: "u"}}, "--user"},
		{clusterclient.Admin{Addr: "localhost:1", Options: clusterclient.Options{Files: certreload.Paths{CA: "f"}}}, "--tls"},
		{clusterclient.Admin{Addr: "localhost:1", Options: clusterclient.Options{TLS: true, Files: certreload.Paths{Cert: "f"}}}, "--key"},
	} {
		if err := checkConnection(&tc.a); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v", tc.a, err)
		}
	}
	runFails(t, []string{"inspect", "stable", t.TempDir(), "--output", "xml"}, "table or json")
	for given, want := range map[string]string{
		"localhost": "localhost:6379", "10.0.0.1": "10.0.0.1:6379", "::1": "[::1]:6379", "[::1]": "[::1]:6379", "[::1]:1": "[::1]:1", "h:1": "h:1",
	} {
		a := clusterclient.Admin{Addr: given}
		if err := checkConnection(&a); err != nil || a.Addr != want {
			t.Errorf("%s: %s, %v", given, a.Addr, err)
		}
	}
	t.Setenv(redisPasswordEnv, "redis-cli's")
	fromRedis := clusterclient.Admin{Addr: "localhost:1"}
	if err := checkConnection(&fromRedis); err != nil || fromRedis.Options.Password != "redis-cli's" {
		t.Errorf("%v, %q", err, fromRedis.Options.Password)
	}
	t.Setenv(clusterclient.PasswordEnv, "secret")
	a := clusterclient.Admin{Addr: "localhost:1"}
	if err := checkConnection(&a); err != nil || a.Options.Password != "secret" {
		t.Errorf("%v, %q", err, a.Options.Password)
	}
	a.Options.Password = "given"
	if err := checkConnection(&a); err != nil || a.Options.Password != "given" {
		t.Errorf("%v, %q", err, a.Options.Password)
	}
}

func TestServeTakesThePasswordAsOthersDo(t *testing.T) {
	t.Setenv(clusterclient.PasswordEnv, "")
	t.Setenv(redisPasswordEnv, "")
	t.Setenv(passwordFileEnv, t.TempDir()+"/missing")
	cmd := root()
	cmd.SetArgs([]string{"archive", "serve", t.TempDir()})
	if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), passwordFileEnv) {
		t.Errorf("a password file that cannot be read: %v", err)
	}
}
