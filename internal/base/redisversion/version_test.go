package redisversion

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/release"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"7.0.15": "7.0.15", "7.2": "7.2.0", "8": "8.0.0", "255.255.255": "255.255.255", "8.10.1": "8.10.1", "Default": "8.4.0",
	} {
		if v, err := Parse(text); err != nil || v.At(release.LevelRedis8).String() != want || v.At(release.LevelRedis8-1) != First {
			t.Errorf("%q: %v, %v", text, v, err)
		}
	}
	for _, text := range []string{"", "0", "0.1", "8.", ".8", "8.4.0.1", "8.256", "-8", "+8", "8.4-rc1", "latest", "8 4"} {
		if v, err := Parse(text); err == nil {
			t.Errorf("%q is %v", text, v)
		}
	}
}
