package pitr

import (
	"cmp"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 12, 17, 21, 30, 0, 0, time.FixedZone("CET", 3600))
	for want, texts := range map[string][]string{
		"2026-12-17T20:01:47.000Z": {
			"2026-12-17T20:01:47Z", "2026-12-17t20:01:47z", "2026-12-17 20:01:47Z", "2026-12-17 20:01:47 UTC",
			"2026-12-17T21:01:47", " 2026-12-17  21:01:47 ", "2026-12-17 21:01:47 CET", "2026-12-17T15:01:47-05:00",
			"2026-12-17 22:01:47 +0200", "2026-12-17 22:01:47+02", "21:01:47", "today 21:01:47", "20:01:47 utc",
			"28m13s ago", "28 minutes 13 seconds ago", "1797537707", "@1797537707",
			"Thu Dec 17 21:01:47 CET 2026", "Thu Dec 17 08:01:47 PM UTC 2026", "Thu 17 Dec 2026 09:01:47 PM CET",
			"Thu, 17 Dec 2026 20:01:47 +0000", "Thu Dec 17 23:01:47 +03 2026", "Fri Dec 18 05:01:47 KST 2026",
			"Dec 17 21:01:47", "Thu 2026-12-17 21:01:47 CET", "2026-12-17T21:01:47+0100", "9:01:47 p.m.",
			"2026-12-17 21:01:47 +0100 CET",
		},
		"2026-12-17T20:01:47.250Z": {
			"2026-12-17T20:01:47.250Z", "2026-12-17T20:01:47,250999999+00:00", "1797537707250", "1797537707.25",
			"1797537707.250999", "17 Dec 2026 21:01:47.250", "1:M 17 Dec 2026 21:01:47.250", "Dec 17 21:01:47.250123",
		},
		"2026-12-17T19:00:00.000Z": {"8pm", "8 PM", "today at 8:00pm", "an hour and 30 minutes ago", "7pm UTC"},
		"2026-12-17T19:30:00.000Z": {"an hour ago", "one hour ago"},
		"2026-12-17T20:00:00.000Z": {"half an hour ago"},
		"2026-12-16T11:00:00.000Z": {"yesterday noon", "12pm yesterday"},
		"2025-12-31T22:00:00.000Z": {"Dec 31 23:00"},
		"2026-12-16T08:30:00.000Z": {"yesterday 9:30", "2026-12-16 09:30", "1.5d ago", "1 day 12h ago"},
		"2026-12-16T23:00:00.000Z": {"2026-12-17", "0:00", "12am", "2026-12-17+01:00"},
		"2026-12-17T20:30:00.000Z": {"now"},
		"": {
			"", "ago", "10m", "10 ago", "-5m ago", "10 months ago", "999999999999w ago", "yesterday", "25:00", "1234",
			"2026-12-17 21:01:47 PST", "17.12.2026", "1970-01-01T00:00:00Z", "2026-02-30",
			"13pm", "8", "Fri Dec 17 21:01:47 2026", "Dec 21:01:47", "21:011 Dec", "21:01 22:01", "2026-13-01", "a ago",
			"21:01 +0100 UTC", "yesterday Dec 17 21:01",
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

func TestTimeZones(t *testing.T) {
	const berlinRule = "CET-1CEST,M3.5.0,M10.5.0/3"
	now := time.Date(2026, 12, 17, 21, 30, 0, 0, time.Local)
	for _, c := range []struct{ tz, text, want, other string }{
		{"Asia/Seoul", "2026-12-17 21:00", "2026-12-17T12:00:00.000Z", ""},
		{":Asia/Seoul", "2026-12-17 21:00", "2026-12-17T12:00:00.000Z", ""},
		{"KST-9", "2026-12-17 21:00", "2026-12-17T12:00:00.000Z", ""},
		{"UTC0", "2026-12-17 21:00", "2026-12-17T21:00:00.000Z", ""},
		{"", "2026-12-17 21:00", "2026-12-17T21:00:00.000Z", ""},
		{berlinRule, "2026-07-01 12:00", "2026-07-01T10:00:00.000Z", ""},
		{"Asia/Seol", "2026-12-17 21:00", "names no time zone", "2026-12-17T21:00:00Z if UTC"},
		{"KST", "2026-12-17 21:00", "names no time zone", ""},
		{"UTC+9", "2026-12-17 21:00", "(2026-12-17T12:00:00Z)", "(2026-12-18T06:00:00Z)"},
		{"Asia/Seol", "2026-12-17 21:00+09:00", "2026-12-17T12:00:00.000Z", ""},
		{"Europe/Berlin", "2026-10-25 02:30", "02:30:00+02:00 (2026-10-25T00:30:00Z)", "02:30:00+01:00 (2026-10-25T01:30:00Z)"},
		{berlinRule, "2026-10-25 02:30", "occurs twice", ""},
		{"Europe/Berlin", "2026-03-29 02:30", "does not occur", ""},
		{"Europe/Berlin", "2026-10-25 02:30 CEST", "2026-10-25T00:30:00.000Z", ""},
		{"Europe/Berlin", "2026-10-25 03:00", "2026-10-25T02:00:00.000Z", ""},
		{"America/Chicago", "Thu Dec 17 06:00:00 CST 2026", "2026-12-17T12:00:00.000Z", ""},
		{"Asia/Shanghai", "Thu Dec 17 20:00:00 CST 2026", "2026-12-17T12:00:00.000Z", ""},
		{"UTC", "Thu Dec 17 20:00:00 CST 2026", "different zones", ""},
	} {
		t.Setenv("TZ", c.tz)
		ms, err := ParseTime(c.text, now)
		got := archive.FormatTime(ms)
		if err != nil {
			got = err.Error()
		}
		testenv.Contains(t, got, c.want, cmp.Or(c.other, c.want))
	}
}
