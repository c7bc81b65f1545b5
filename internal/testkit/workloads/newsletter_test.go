package workloads

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

func TestReaderFindsGapsDoublesAndDisorder(t *testing.T) {
	for heard, want := range map[string]string{
		"1 4": "", "0 1 2 4": "", "1 4 2": "",
		"4": "not heard before 4", "4 1": "not heard before 4", "1 1 4": "twice", "1 3 4": "refused", "1 4 5": "nobody",
		"1": "message 4 was acknowledged, but not heard in",
	} {
		synctest.Test(t, func(t *testing.T) {
			var n Newsletter
			publish := func(outcomes ...command.Outcome) {
				for _, outcome := range outcomes {
					n.Publish(func(string) command.Outcome { return outcome })
				}
			}
			publish(command.Applied)
			r := n.NewReader()
			publish(command.Applied, command.Unknown, command.Refused, command.Applied)
			found := ""
			for text := range strings.FieldsSeq(heard) {
				found += r.Hear(text)
			}
			time.Sleep(2 * silenceMax)
			if found += r.Overdue(); !strings.Contains(found, want) || want == "" && found != "" {
				t.Errorf("%s: found %q, want %q", heard, found, want)
			}
		})
	}
}
