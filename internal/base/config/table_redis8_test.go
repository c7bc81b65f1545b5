package config

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestSettingsOfRedis8(t *testing.T) {
	c := New()
	for _, s := range redis8Settings {
		testenv.Must(t, c.Set(c.Get(s.Name), false))
	}
	testenv.Must(t, c.Set([][2]string{{"lookahead", "4"}, {"locale-collate", "C"}}, false))
	for name, value := range map[string]string{
		"locale-collate": "de_DE.UTF-8", "stream-idmp-duration": "3600", "stream-idmp-maxsize": "500",
		"ts-retention-policy": "5", "ts-duplicate-policy": "last", "ts-compaction-policy": "max:1m:1h",
	} {
		s, _ := Lookup(name)
		if err := c.Set([][2]string{{name, value}}, false); !errors.Is(err, ErrInvalidValue) {
			t.Errorf("CONFIG SET %s %s: %v", name, value, err)
		}
		if _, err := New().ParseReader("f", strings.NewReader(name+" "+value)); !errors.Is(err, ErrInvalidValue) {
			t.Errorf("a file with %s %s: %v", name, value, err)
		}
		load(t, name+" "+strconv.Quote(s.Default)) // Redis's own redis.conf has such lines.
	}
}
