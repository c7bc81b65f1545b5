package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/certreload"
	"github.com/redoubtdb/redoubt/internal/client"
)

func TestClusterFlags(t *testing.T) {
	for _, tc := range []struct {
		a    client.Admin
		want string
	}{
		{client.Admin{Addr: "a:b:c"}, "--addr"},
		{client.Admin{Addr: "localhost:1", Options: client.Options{User: "u"}}, "--user"},
		{client.Admin{Addr: "localhost:1", Options: client.Options{Files: certreload.Paths{CA: "f"}}}, "--tls"},
		{client.Admin{Addr: "localhost:1", Options: client.Options{TLS: true, Files: certreload.Paths{Cert: "f"}}}, "--key"},
	} {
		if err := checkConnection(&tc.a); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v", tc.a, err)
		}
	}
	runFails(t, []string{"inspect", "stable", t.TempDir(), "--output", "xml"}, "table or json")
	for given, want := range map[string]string{
		"localhost": "localhost:6379", "10.0.0.1": "10.0.0.1:6379", "::1": "[::1]:6379", "[::1]": "[::1]:6379", "[::1]:1": "[::1]:1", "h:1": "h:1",
	} {
		a := client.Admin{Addr: given}
		if err := checkConnection(&a); err != nil || a.Addr != want {
			t.Errorf("%s: %s, %v", given, a.Addr, err)
		}
	}
	t.Setenv(redisPasswordEnv, "redis-cli's")
	fromRedis := client.Admin{Addr: "localhost:1"}
	if err := checkConnection(&fromRedis); err != nil || fromRedis.Options.Password != "redis-cli's" {
		t.Errorf("%v, %q", err, fromRedis.Options.Password)
	}
	t.Setenv(client.PasswordEnv, "secret")
	a := client.Admin{Addr: "localhost:1"}
	if err := checkConnection(&a); err != nil || a.Options.Password != "secret" {
		t.Errorf("%v, %q", err, a.Options.Password)
	}
	a.Options.Password = "given"
	if err := checkConnection(&a); err != nil || a.Options.Password != "given" {
		t.Errorf("%v, %q", err, a.Options.Password)
	}
}
