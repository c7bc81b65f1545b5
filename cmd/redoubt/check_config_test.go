package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestCheckRefusesWhatStopsAStart(t *testing.T) {
	t.Parallel()
	files := t.TempDir()
	testcert.SelfSigned(t, "a", time.Hour).Write(files+"/a.crt", files+"/a.key")
	testcert.SelfSigned(t, "b", time.Hour).Write(files+"/b.crt", files+"/b.key")
	const key = "age1hmde6k93j68p33vsdcykz74w3hangq0z28lcz0ytazpnhnwkyv8s4efzyu"
	archive := "archive-url file://" + files + "/archive\narchive-recipient "
	cert := fmt.Sprintf("tls-cert-file %[1]s/a.crt\ntls-ca-cert-file %[1]s/a.crt\ntls-key-file %[1]s/", files)
	for text, want := range map[string]string{
		archive + key:                                         "",
		archive + key[:len(key)-2]:                            "archive-recipient",
		cert + "a.key\nnode-tls yes":                          "",
		cert + "b.key\nnode-tls yes":                          "does not match",
		"http-port 8080\nhttp-tls yes":                        "http-tls needs",
		"http-port 6379":                                      "both ask for the port",
		"port 7379":                                           "both ask for the port",
		"logfile " + files + "/no/log":                        "logfile",
		"logfile DIR/log":                                     "",
		"dir " + files + "/a.crt":                             "not a directory",
		`node-id "n\x01"`:                                     "node-id",
		"raft-addr localhost:7379":                            "",
		"standby yes":                                         "standby",
		"raft-addr db1.invalid:7379\nbootstrap yes":           "unprotected",
		"raft-addr 0.0.0.0:7379\nbootstrap yes\nmasterauth s": "set raft-advertise",
		"raft-addr 192.0.2.1:7379\nmasterauth s":              "creates a cluster or joins one",
	} {
		dir := filepath.Join(t.TempDir(), "data")
		head := "lose-acknowledged-writes yes\ndir DIR\n" // The test's directory may be in memory.
		conf := testenv.WriteFile(t, dir+".conf", strings.ReplaceAll(head+text, "DIR", dir))
		status, out := runHere("server", "--config", conf, "--check-config")
		if (status == 0) != (want == "") || !strings.Contains(out, want) {
			t.Errorf("%q: exit status %d, want %q in:\n%s", text, status, want, out)
		}
		for _, path := range []string{dir, files + "/archive"} {
			if _, err := os.Stat(path); err == nil {
				t.Errorf("%q: the check has made %s", text, path)
			}
		}
	}
	// A node starts with these files, unless its cluster uses TLS.
	conf := testenv.WriteFile(t, files+"/conf", "lose-acknowledged-writes yes\n"+cert+"b.key")
	if status, out := runHere("server", "--config", conf, "--check-config"); status != 0 || !strings.Contains(out, "plain text") {
		t.Errorf("exit status %d:\n%s", status, out)
	}
}
