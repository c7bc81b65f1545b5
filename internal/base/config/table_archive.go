package config

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

const (
	archiveIntervalMin = 10 * time.Millisecond
	archiveIntervalMax = time.Hour
)

var archiveSettings = []*Setting{
	text("archive-url", "", "where the log is archived: file:///path or s3://bucket/prefix?endpoint=URL&region=NAME; "+
		"empty for no archive").
		checked("file:///path or s3://bucket/prefix?endpoint=URL&region=NAME, without credentials (those come from "+
			"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, ~/.aws/credentials or the machine's role)", checkArchiveURL).
		unquoted().needsRestart().clusterWide(),
	span("archive-interval", "1s", "a time from 10ms to 1h, such as 1s",
		"time between uploads, and so about the most that the archive lacks",
		func(d time.Duration) bool { return d >= archiveIntervalMin && d <= archiveIntervalMax }).compared(),
	span("archive-retention", "7d", "a time of at least 1s with its unit, such as 12h or 30d, or 0",
		"how far back every moment is kept; 0 keeps everything; the longest among the members holds",
		func(d time.Duration) bool { return d == 0 || d >= time.Second }).clusterWide(),
	words("archive-recipient", "", "public keys of age for which the archive is encrypted; empty for no encryption").
		checked("public keys that start with age1, as age-keygen prints them", checkRecipients).
		unquoted().needsRestart().clusterWide(),
}

func checkArchiveURL(v *value) error {
	if _, err := objstore.ParseURL(v.text); err != nil && v.text != "" {
		return badValue(err.Error())
	}
	return nil
}

// checkRecipients catches a private key. The server checks the rest when it starts.
func checkRecipients(v *value) error {
	for _, key := range v.words {
		if !strings.HasPrefix(key, "age1") {
			return badValue("a public key starts with age1")
		}
	}
	return nil
}

var spanForm = regexp.MustCompile(`^(?:([0-9]{1,5})d)?(.*)$`)

// span returns a setting for a time with units, as in 500ms or 1d12h. Only 0 needs none: were 7 taken as seconds, a
// retention that was meant in days would empty the archive.
func span(name, def, expects, doc string, valid func(time.Duration) bool) *Setting {
	s := special(name, def, expects, doc, func(_ *value, args []string) (*value, error) {
		text := strings.Join(args, "")
		parts := spanForm.FindStringSubmatch(text)
		if parts == nil || text == "" {
			return nil, badValue("argument must be " + expects)
		}
		days, _ := strconv.Atoi(parts[1])
		rest, err := time.ParseDuration("0s" + parts[2])
		if text == "0" {
			err = nil
		}
		d := time.Duration(days)*24*time.Hour + rest
		if err != nil || rest > math.MaxInt64/16 || !valid(d) {
			return nil, badValue("argument must be " + expects)
		}
		return &value{text: text, num: d.Milliseconds()}, nil
	})
	s.Unit = "ms"
	return s
}
