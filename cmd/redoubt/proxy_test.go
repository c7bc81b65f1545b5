package main

import (
	"fmt"
	"testing"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestProxyAddressesAsPeopleTypeThem(t *testing.T) {
	const both = `["a:1" "/run/p.sock"]`
	for typed, want := range map[string]string{
		"a:1,/run/p.sock":                        both,
		`a:1,/run/p.sock  # for "web", and cron`: both,
		"a:1,/run/p.sock# ours":                  both,
		" a:1, /run/p.sock,\r":                   both,
		"/run/my app/#1":                         `["/run/my app/#1"]`,
		"/run/p.sock a:1":                        "takes commas",
		"":                                       "set LISTEN",
		"# none":                                 "set LISTEN",
	} {
		var p proxyFlags
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		p.register(flags)
		testenv.Must(t, flags.Parse([]string{"--nodes=" + typed, "--listen=" + typed}))
		if err := p.complete(flags); err != nil {
			testenv.Contains(t, err.Error(), want)
		} else if got := fmt.Sprintf("%q%q", p.Nodes, p.Listen); got != want+want {
			t.Errorf("%q: got %s, want twice %s", typed, got, want)
		}
	}
}
