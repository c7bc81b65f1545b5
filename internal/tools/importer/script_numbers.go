package importer

import (
	"context"
	"fmt"
)

// warnScriptNumbers is for a source whose scripts turn numbers into other text than ours do. A script that has stored a
// member under such a number would not find it after the migration.
func (im *importer) warnScriptNumbers() {
	im.ui.Warnf("a script on the source passes the number 19.99 to a command as 19.99, and here as 19.989999999999998: if your " +
		"scripts use fractions as keys, fields, members or strings, let them pass text, as from tostring")
}

// noteScriptNumbers warns about a running source. One that cannot be reached from here is reported by the next step.
func (im *importer) noteScriptNumbers(ctx context.Context, s *liveSource) {
	c, err := s.dial(ctx, s.addr())
	if err != nil {
		return
	}
	defer c.Close()
	if c.Info["redoubt_version"] == "" && passesShortNumbers(c.Info["redis_version"]) {
		im.warnScriptNumbers()
	}
}

// passesShortNumbers reports whether the scripts of a version of Redis pass numbers with the fewest digits.
func passesShortNumbers(version string) bool {
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // An unknown version counts as an old one.
	return major > 7 || (major == 7 && minor >= 2)
}

// writerPassesShortNumbers is passesShortNumbers for the server that wrote a file, if the file names it.
func (f *dumpFile) writerPassesShortNumbers() bool {
	head, _ := f.Peek(peekBytes) // Reading the file meets an error again.
	return passesShortNumbers(auxField(head, "redis-ver", "valkey-ver"))
}
