package pitr

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/archive"
)

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 12, 17, 21, 30, 0, 0, time.FixedZone("CET", 3600))
	for want, texts := range map[string][]string{
		"2026-12-17T20:01:47.000Z": {
			"2026-12-17T20:01:47Z", "2026-12-17t20:01:47z", "2026-12-17 20:01:47Z", "2026-12-17 20:01:47 UTC",
			"2026-12-17T21:01:47", " 2026-12-17  21:01:47 ", "2026-12-17 21:01:47 CET", "2026-12-17T15:01:47-05:00",
			"2026-12-17 22:01:47 +0200", "2026-12-17 22:01:47+02", "21:01:47", "today 21:01:47", "20:01:47 utc",
			"28m13s ago", "28 minutes 13 seconds ago", "1797537707", "@1797537707",
		},
		"2026-12-17T20:01:47.250Z": {
			"2026-12-17T20:01:47.250Z", "2026-12-17T20:01:47,250999999+00:00", "1797537707250", "1797537707.25",
			"1797537707.250999",
		},
		"2026-12-16T08:30:00.000Z": {"yesterday 9:30", "2026-12-16 09:30", "1.5d ago", "1 day 12h ago"},
		"2026-12-16T23:00:00.000Z": {"2026-12-17", "0:00"},
		"2026-12-17T20:30:00.000Z": {"now"},
		"": {
			"", "ago", "10m", "10 ago", "-5m ago", "10 months ago", "999999999999w ago", "yesterday", "25:00", "1234",
			"2026-12-17 21:01:47 PST", "17.12.2026", "1970-01-01T00:00:00Z", "2026-02-30",
		},
	} {
		for _, text := range texts {
			ms, err := ParseTime(text, now)
			if (err != nil) != (want == "") || err == nil && archive.FormatTime(ms) != want {
				t.Errorf("%q: %s, %v, want %q", text, archive.FormatTime(ms), err, want)
			}
		}
	}
}
