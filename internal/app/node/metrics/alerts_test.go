package metrics

import (
	"strings"
	"testing"
)

// Whoever is woken by an alert gets what it means and a link to what to do, which is its section of the manual.
func TestAlertsHaveDescriptionAndLink(t *testing.T) {
	rules := strings.Split(readRules(t), "- alert: ")[1:]
	if len(rules) == 0 {
		t.Error("no alert found")
	}
	for _, rule := range rules {
		name, _, _ := strings.Cut(rule, "\n")
		link := "https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#" + strings.ToLower(name)
		for _, want := range []string{" summary: ", " description: ", " runbook_url: " + link + "\n"} {
			if !strings.Contains(rule, want) {
				t.Errorf("%s lacks %q", name, want)
			}
		}
	}
}
