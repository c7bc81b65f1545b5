package storage

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// Operators keep files in a data directory, as they do with Redis: a backup, notes or certificates. No proof says that
// the cluster holds those, so a node moves and deletes only what it knows by name.

// ownNames are all that a node creates in its directory, apart from former data. A new file must be added here, or it
// would outlast a rejoin.
var ownNames = []string{
	lockName, identityName, stableName, markName, logName, snapshotsName, committedName, applyMarkName,
	bookName, shardsName, historyName, progressName, usersName, settingsName, cacheName,
	damagedName, cutName, whyKeptName, "peer-key",
	"reset-admin", "reset-admin.failure", // A request to one cluster must not reach the next.
}

func isOwn(name string) bool {
	name, temporary := strings.CutSuffix(name, tmpSuffix)
	return slices.Contains(ownNames, name) || temporary && strings.HasPrefix(name, scratchPrefix)
}

func isOwnInLog(name string) bool {
	name = strings.TrimSuffix(name, tmpSuffix)
	return name == walMetaName || name == logBoltName || strings.HasSuffix(name, ".wal")
}

func isOwnInSnapshots(name string) bool {
	return snapshotID.MatchString(strings.TrimSuffix(name, tmpSuffix))
}

// returnOthers moves the operator's files from a folder of former data back to their places in the data directory. They
// were inside the node's own folders, or a release up to 1.0.0 has set them aside with the rest.
func returnOthers(former dirfd.Path) error {
	dir := former.Dir()
	return errors.Join(
		moveOthers(former, dir, isOwn),
		moveOthers(former.Join(logName), dir.Join(logName), isOwnInLog),
		moveOthers(former.Join(snapshotsName), dir.Join(snapshotsName), isOwnInSnapshots))
}

func moveOthers(from, to dirfd.Path, own func(name string) bool) error {
	if info, err := from.Lstat(); err != nil || !info.IsDir { // What a link leads to is not deleted.
		return ignoreMissing(err)
	}
	entries, err := from.ReadDir()
	if err != nil {
		return err
	}
	var others []string
	for _, e := range entries {
		if own(e.Name()) {
			continue
		}
		if _, err := to.Join(e.Name()).Lstat(); err == nil {
			return fmt.Errorf("%s is not the node's file, and its name is taken in %s: move it elsewhere", from.Join(e.Name()), to)
		}
		others = append(others, e.Name())
	}
	if len(others) == 0 {
		return nil
	}
	return moveDurably(from, to, others)
}
