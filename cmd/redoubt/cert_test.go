package main

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestCert(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "tls")
	for _, args := range [][]string{{"ca"}, {"node", "n1", "--host", "10.0.0.1,n1.example"}, {"client", "app"}} {
		out, errs, code := run(t, slices.Concat([]string{"cert"}, args, []string{"--dir", dir})...)
		if code != 0 || errs != "" || !strings.Contains(out, "valid until") {
			t.Fatalf("%q: exit status %d, %s%s", args, code, out, errs)
		}
		before := testenv.ReadText(t, filepath.Join(dir, "ca.key"))
		runFails(t, slices.Concat([]string{"cert"}, args, []string{"--dir", dir}), "will not be overwritten")
		if testenv.ReadText(t, filepath.Join(dir, "ca.key")) != before {
			t.Errorf("%q changed the CA's key", args)
		}
	}
	for _, name := range []string{"n1", "app"} {
		key := filepath.Join(dir, name+".key")
		if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", key, info, err)
		}
		keys, err := certreload.Paths{Cert: filepath.Join(dir, name+".crt"), Key: key, CA: filepath.Join(dir, "ca.crt")}.Load()
		testenv.Must(t, err)
		for _, tc := range []struct {
			host string
			use  x509.ExtKeyUsage
			want bool
		}{
			{"", x509.ExtKeyUsageClientAuth, true},
			{"10.0.0.1", x509.ExtKeyUsageServerAuth, name == "n1"}, {"n1.example", x509.ExtKeyUsageServerAuth, name == "n1"},
			{"n2.example", x509.ExtKeyUsageServerAuth, false},
		} {
			_, err := keys.Server.Leaf.Verify(x509.VerifyOptions{DNSName: tc.host, Roots: keys.CAs, KeyUsages: []x509.ExtKeyUsage{tc.use}})
			if (err == nil) != tc.want {
				t.Errorf("%s for %q: %v", name, tc.host, err)
			}
		}
	}
	for why, args := range map[string][]string{
		"without a port":  {"node", "n2", "--host", "10.0.0.1:7379"},
		`"host" not set`:  {"node", "n2"},
		"redoubt cert ca": {"node", "n2", "--host", "a", "--ca", "nowhere/ca.crt"},
		"not a CA":        {"node", "n2", "--host", "a", "--ca", filepath.Join(dir, "n1.crt")},
		"valid file name": {"client", "../app"},
		"the CA ends on":  {"client", "x", "--days", "4000"},
		"--days":          {"client", "x", "--days", "0"},
	} {
		runFails(t, slices.Concat([]string{"cert"}, args, []string{"--dir", dir}), why)
	}
}
