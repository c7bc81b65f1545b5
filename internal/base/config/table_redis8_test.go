package config

import (
	"errors"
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
	} {
		s, _ := Lookup(name)
		if err := c.Set([][2]string{{name, value}}, false); !errors.Is(err, ErrInvalidValue) {
			t.Errorf("CONFIG SET %s %s: %v", name, value, err)
		}
		if got := load(t, name+" "+value).String(name); got != s.Default {
			t.Errorf("after a file has set it, %s claims to be %q", name, got)
		}
	}
}
