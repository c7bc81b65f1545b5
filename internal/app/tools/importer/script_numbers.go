package importer

import (
	"context"
	"fmt"
)

// warnScriptNumbers warns that scripts turn numbers into text differently on the source and in Redoubt. When a script
// passes 19.99 to a command, Redis 7.2 and later send "19.99", and Redoubt sends "19.989999999999998". So a script that
// has stored a member under such a number would not find the member after the migration.
func (im *importer) warnScriptNumbers() {
	im.ui.Warnf("a script on the source passes the number 19.99 to a command as 19.99, and here as 19.989999999999998: if your " +
		"scripts use fractions as keys, fields, members or strings, let them pass text, as from tostring")
}

// noteScriptNumbers warns if scripts on a running source turn numbers into text differently than in Redoubt, as they do
// from Redis 7.2 on. It ignores a source that cannot be reached, which a later step of the import deals with.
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

// passesShortNumbers reports whether scripts in the given version of Redis pass a number to a command in its shortest
// form, such as "19.99".
func passesShortNumbers(version string) bool {
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // An unknown version counts as an old one.
	return major > 7 || (major == 7 && minor >= 2)
}

// writerPassesShortNumbers reports whether the file was written by a server whose scripts pass a number to a command in
// its shortest form, such as "19.99". It is false if the file does not name the server's version.
func (f *dumpFile) writerPassesShortNumbers() bool {
	head, _ := f.Peek(peekBytes) // An error will recur, and be reported, when the file is read.
	return passesShortNumbers(auxField(head, "redis-ver", "valkey-ver"))
}
