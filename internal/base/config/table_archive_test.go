package config

import (
	"strings"
	"testing"
	"time"
)

func TestSpans(t *testing.T) {
	s, _ := Lookup("archive-retention")
	for text, want := range map[string]time.Duration{
		"7d": 168 * time.Hour, "1d12h": 36 * time.Hour, "90m": 90 * time.Minute, "1.5h": 90 * time.Minute, "0": 0,
		"7": -1, "1d7": -1, "": -1, "d": -1, "-1h": -1, "1d-1h": -1, "1ms": -1, "1w": -1, "999999d": -1,
	} {
		v, err := s.parse(nil, []string{text})
		if (err != nil) != (want < 0) || err == nil && (v.num != want.Milliseconds() || v.text != text) {
			t.Errorf("%q: %+v, %v", text, v, err)
		}
	}
}

func TestRejectedArchiveSettingsAreNotQuoted(t *testing.T) {
	for name, text := range map[string]string{
		"archive-url": "s3://key:hush@bucket", "archive-recipient": "AGE-SECRET-KEY-1hush",
	} {
		s, _ := Lookup(name)
		_, err := s.parse(nil, []string{text})
		if err == nil || strings.Contains(err.Error()+s.explain(name, []string{text}, err), "hush") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
