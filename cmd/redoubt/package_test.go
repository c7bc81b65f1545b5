package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The packaged configuration must be valid as shipped, and with all its example lines uncommented.
func TestPackagedSettings(t *testing.T) {
	packaged := testenv.ReadText(t, "../../deploy/package/redoubt.conf")
	all := regexp.MustCompile(`(?m)^# ([a-z-]+ \S+( [0-9.:]+)?)$`).ReplaceAllString(packaged, "$1")
	for name, text := range map[string]string{"as it is": packaged, "all lines": all} {
		cfg := config.New()
		warnings, err := cfg.ParseReader(name, strings.NewReader(text))
		if err != nil || len(warnings) > 0 {
			t.Errorf("%s: %v, %v", name, warnings, err)
		}
		if err := cfg.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if got := cfg.NodeTLS(); got != (name == "all lines") {
			t.Errorf("%s: node-tls is %v", name, got)
		}
	}
}
