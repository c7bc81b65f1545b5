package server

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestReviewLooksAtTheMachine(t *testing.T) {
	const year = 365 * 24 * time.Hour
	dir, ca := t.TempDir(), testcert.SelfSigned(t, "ca", year)
	ca.Write(dir+"/ca", dir+"/ca.key")
	ca.IssueFor("n1", "db1").Write(dir+"/cert", dir+"/key")
	text := fmt.Sprintf("node-id n1\ndir %[1]s\ntls-port 1\ntls-cert-file %[1]s/cert\ntls-key-file %[1]s/key\ntls-ca-cert-file %[1]s/ca\n", dir)
	text += "lose-acknowledged-writes yes\n" // The test's directory may be in memory.
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.BindFlags(flags)
	cfg, _, err := LoadConfig(flags, testenv.WriteFile(t, dir+"/conf", text))
	testenv.Must(t, err)
	keys, err := openTLS(cfg, false, slog.New(slog.DiscardHandler))
	testenv.Must(t, err)
	keys.Expect(certreload.Hosts{Peers: "db1"})
	b := &backend{s: &server{process: &process{cfg: cfg}, keys: keys}}
	expect := func(line, want string) {
		t.Helper()
		testenv.WriteFile(t, dir+"/conf", text+line)
		data, err := b.ReviewConfig()
		testenv.Must(t, err)
		var r config.Review
		testenv.Must(t, json.Unmarshal(data, &r))
		if got := strings.Join(r.Errors, "; "); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%q: the errors are %q, want %q", line, got, want)
		}
	}
	expect("logfile "+dir+"/log", "")
	expect("logfile "+dir+"/no/log", "logfile cannot")
	expect("logfile "+dir, "is a directory")
	expect("bind 127.0.0.1\nhttp-bind 127.0.0.1\nhttp-port 1", "http-port and tls-port both ask")
	expect("bind *\nhttp-bind 127.0.0.1\nhttp-port 1", "http-port and tls-port both ask")
	expect("bind db1\nhttp-bind 127.0.0.1\nhttp-port 1", "")
	expect("archive-url file://"+dir+"/archive\narchive-recipient age1cut", "archive-recipient")
	expect("raft-addr 0.0.0.0:7379", "unprotected")
	expect("dir "+dir+"/.", "")
	expect("dir "+dir+"/no", "lacks the node's data")
	expect("dir "+t.TempDir(), "lacks the node's data")
	testcert.SelfSigned(t, "other", year).Write(dir+"/ca", dir+"/ca.key")
	expect("", "unknown authority")
	ca.Write(dir+"/ca", dir+"/ca.key")
	testcert.SelfSigned(t, "other", year).IssueFor("n1", "db1").Write(dir+"/cert", dir+"/key")
	expect("", "unknown authority")
	ca.IssueFor("n1", "db2").Write(dir+"/cert", dir+"/key")
	expect("", "not db1")
	expect("raft-advertise db2:7379\nmasterauth secret", "")
}

func TestReviewFindsForeignAddresses(t *testing.T) {
	const text = "bind 127.0.0.1 -192.0.2.9 192.0.2.1\nraft-addr 192.0.2.2:1\nhttp-port 2\nhttp-bind 192.0.2.3"
	cfg, r := config.New(), new(config.Review)
	_, err := cfg.ParseReader("conf", strings.NewReader(text))
	testenv.Must(t, err)
	reviewAddresses(r, cfg, netip.Addr.IsLoopback)
	testenv.Contains(t, fmt.Sprint(r.Errors), "[bind has 192.0.2.1", "raft-addr has 192.0.2.2", "http-bind has 192.0.2.3")
}

func TestReviewWarnsOfAReplacedSecret(t *testing.T) {
	parse := func(text string) *config.Config {
		cfg := config.New()
		_, err := cfg.ParseReader("conf", strings.NewReader(text))
		testenv.Must(t, err)
		return cfg
	}
	for next, want := range map[string]int{"a": 0, "b": 0, "c": 1, "c\nmasterauth-alternate a": 0} {
		r := new(config.Review)
		reviewSecret(r, parse("masterauth a\nmasterauth-alternate b"), parse("masterauth "+next))
		if len(r.Doubts) != want {
			t.Errorf("masterauth %q: %q", next, r.Doubts)
		}
	}
}
