package config

import (
	"errors"
	"strings"
	"testing"
)

// A file or client must not be told that a protection is in place which is not.
func TestSecuritySettingsAreNotIgnored(t *testing.T) {
	for _, name := range strings.Fields("bind-source-addr socket-mark-id hide-user-data-from-log tls-cluster tls-session-cache-timeout") {
		if s, _ := Lookup(name); s.NoEffect != "" {
			t.Errorf("%s has no effect", name)
		}
	}
	const certificate = "tls-cert-file c\ntls-key-file k\n"
	for lines, want := range map[string]error{
		"bind-source-addr \"\"\nsocket-mark-id 0\ntls-cluster no": nil,
		"bind-source-addr 10.0.0.1":                               ErrInvalidValue,
		"socket-mark-id 7":                                        ErrInvalidValue,
		certificate + "tls-cluster yes":                           nil,
		certificate + "tls-cluster yes\nnode-tls no":              ErrConflict,
		"tls-cluster yes":                                         ErrConflict,
	} {
		c := New()
		_, err := c.ParseReader("file", strings.NewReader(lines))
		if err == nil {
			err = c.Validate()
		}
		if !errors.Is(err, want) {
			t.Errorf("%q: %v", lines, err)
		}
	}
	if err := New().Set([][2]string{{"bind-source-addr", "10.0.0.1"}}, false); !errors.Is(err, ErrInvalidValue) {
		t.Errorf("CONFIG SET: %v", err)
	}
}
