package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// changedPeriod is the interval at which changed keys are copied.
	changedPeriod = 500 * time.Millisecond
	// eventClasses has letters of Redis's setting notify-keyspace-events. Each letter enables the notifications for one
	// class of events, such as "l" for commands on lists, or "x" for keys that expire. A scan can follow the changes of
	// keys only if the source has enabled every one of these classes.
	eventClasses = "g$lshztxe"
	// functionsSince is the first major version of Redis with function libraries.
	functionsSince = 7
)

// copyKeys performs a scan: it copies a source that does not allow replication (PSYNC), by SCAN and DUMP. If the source
// publishes keyspace notifications, copyKeys then keeps copying the keys that change, until the user presses Ctrl-C.
func (im *importer) copyKeys(ctx context.Context, s *liveSource) error {
	im.ui.Printf("%s does not allow replication (PSYNC). Its keys are copied by SCAN and DUMP.", s.addr())
	if im.opts.CutOver {
		return errors.New("--cut-over needs PSYNC: stop the source's writers, copy it without --cut-over, and point the clients to the cluster")
	}
	if err := im.checkTarget(ctx); err != nil {
		return err
	}
	source, err := im.openMasters(ctx, s)
	if err != nil {
		return err
	}
	defer source.Disconnect()
	if err := im.checkScannable(ctx, source); err != nil {
		return fmt.Errorf("%w; nothing was copied", err)
	}
	if err := im.checkSourceFits(ctx, source); err != nil {
		return err
	}
	if err := im.checkSourceSeries(ctx, source); err != nil {
		return err
	}
	if err := cmp.Or(im.rehearseSource(ctx, source), im.noteHiddenAliases(ctx, source), im.refuseLosses()); err != nil {
		return fmt.Errorf("%w; nothing was copied", err)
	}
	checkEvictions, err := im.watchEvictions(ctx)
	if err != nil {
		return err
	}
	before, err := source.readActivity(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watch, err := im.watchKeys(ctx, source)
	if err != nil {
		return err
	}
	im.sender = im.newSender(ctx)
	defer im.sender.close()
	c := &keyCopier{im: im, source: source, keepsOwn: true}
	im.ui.Progress.Begin("copied", 0)
	if err := c.copyAll(ctx); err != nil {
		return fmt.Errorf("copy %s: %w; %d keys were read", s.addr(), err, c.keys)
	}
	im.ui.Progress.End()
	// Print the warning about data that was skipped. The call cannot fail here: without --skip-unsupported, any
	// unsupported data would have made copyAll fail.
	_ = im.checkUnsupported()
	im.ui.Printf("%d keys were copied", c.keys)
	c.keepsOwn = false
	if watch != nil {
		if err := c.follow(ctx, watch); err != nil {
			return err
		}
	}
	err = cmp.Or(c.checkNoMissedWrites(ctx, before, watch != nil), checkEvictions(), im.checkUnsupported(), im.surveyProtection(ctx, source))
	if err != nil || watch == nil {
		return err
	}
	im.ui.Printf("All changes that %s has reported are in the cluster. Point the clients there.", s.addr())
	return nil
}

// copyAll copies the function libraries, the search indexes and every database of every master.
func (c *keyCopier) copyAll(ctx context.Context) error {
	libraries, err := c.source.libraries(ctx)
	switch {
	case errors.Is(err, errLibraryConflict):
		return err
	case err != nil && !errcode.Is(err, errcode.UnknownCommand): // Servers before Redis 7 have no functions.
		c.noteUnreadLibraries(ctx, err)
	}
	if err := c.addLibraries(libraries); err != nil {
		return err
	}
	indexes, err := c.im.readIndexes(ctx, c.source)
	if err != nil {
		return err
	}
	c.im.defineIndexes(ctx, indexes, c.im.opts.indexPolicy())
	for _, m := range c.source.Masters {
		conn, err := c.source.fresh(ctx, m.Addr)
		if err != nil {
			return err
		}
		if err := conn.eachDatabase(func() error { return c.scan(ctx, conn, conn.DB) }); err != nil {
			return err
		}
	}
	// The masters are scanned one after the other, so a key is missed if it migrates to a master that was scanned
	// already. So fail if slots have moved or are moving.
	return cmp.Or(c.im.sender.finish(), c.source.checkSettled(ctx))
}

// noteUnreadLibraries reports that the source's function libraries could not be read. That is recorded as a loss,
// unless INFO shows that the source has none.
func (c *keyCopier) noteUnreadLibraries(ctx context.Context, why error) {
	conn, err := c.source.conn(ctx, c.source.Masters[0].Addr)
	if err != nil || conn.major() >= functionsSince && conn.Info["number_of_libraries"] != "0" {
		c.im.noteLoss("function libraries are not copied: %s", why.Error())
	}
}

// addLibraries loads the source's function libraries into the cluster. With --replace, one command loads them all, and
// overwrites the cluster's libraries of the same names.
//
// Without --replace, the cluster refuses a whole command if it already has one of the libraries in that command. With
// --merge such a refusal is no error: the cluster keeps its own library, and the source's other libraries must still be
// loaded. So without --replace each library gets a command of its own.
func (c *keyCopier) addLibraries(libraries map[string]string) error {
	if c.im.opts.Replace && len(libraries) > 0 {
		return c.restoreFunctions(libraries, "REPLACE")
	}
	for name, code := range libraries {
		if err := c.restoreFunctions(map[string]string{name: code}, "APPEND"); err != nil {
			return err
		}
	}
	return nil
}

func (c *keyCopier) scan(ctx context.Context, conn *sourceConn, db int) error {
	return conn.Scan(ctx, db, "", func(keys []string) error {
		err := c.copyBatch(ctx, db, keys, c.im.opts.Replace)
		c.im.ui.Progress.UpdateNow(c.bytes, c.keys)
		return err
	})
}

// follow keeps copying the keys that the source's keyspace notifications report as changed. When the user presses
// Ctrl-C, follow copies the last changes and returns.
func (c *keyCopier) follow(ctx context.Context, watch *keyWatch) error {
	c.im.ui.Printf("Changes are followed from now on. Stop the source's writers, and end this command (Ctrl-C): it copies what is left.")
	ended, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	for {
		last := !tick.Sleep(ended, changedPeriod)
		if last {
			tick.Sleep(ctx, changedPeriod) // The last writes may still be on their way to the source.
			watch.catchUp()
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		keys, err := watch.changes.take(nil)
		if err == nil {
			err = c.copyChanged(ctx, keys)
		}
		if err == nil {
			// The scan gets notifications only from the servers that were masters when it began. If slots have moved,
			// or a master has failed over, writes may go to a server that the scan does not hear. So fail then.
			err = c.source.checkSettled(ctx)
		}
		if err != nil {
			return fmt.Errorf("follow %s: %w; its latest writes were not copied", c.source.addr(), err)
		}
		if last {
			return nil
		}
	}
}

// watchKeys subscribes to the keyspace notifications of all masters, until ctx ends. It returns nil if some master does
// not publish all the notifications that are needed. In both cases it tells the user which changes the scan will miss.
func (im *importer) watchKeys(ctx context.Context, source *sourceMasters) (*keyWatch, error) {
	if im.opts.Merge { // Following a change would overwrite or delete a key that --merge has kept.
		im.ui.Printf("With --merge, writes during the copy may be missed: stop the source's writers first.")
		return nil, nil
	}
	patterns := map[*sourceConn]string{}
	for _, m := range source.Masters {
		c, err := source.dial(ctx, m.Addr)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = c.Close() })
		letters := c.setting("notify-keyspace-events")
		classes := eventClasses
		if len(c.words("MODULE", "LIST")) > 0 {
			classes += "d" // the keys of modules
		}
		all := strings.Contains(letters, "A") || !strings.ContainsFunc(classes, func(r rune) bool { return !strings.ContainsRune(letters, r) })
		switch {
		case all && strings.Contains(letters, "K"):
			patterns[c] = "__keyspace@*__:*"
		case all && strings.Contains(letters, "E"):
			patterns[c] = "__keyevent@*__:*"
		default:
			im.ui.Printf("Writes during the copy may be missed: stop the source's writers first, or set its notify-keyspace-events to KA.")
			return nil, nil
		}
	}
	im.ui.Printf("Changes are followed through keyspace notifications. These miss FLUSHALL, FLUSHDB, SWAPDB, FUNCTION LOAD and any change while disconnected.")
	watch := new(keyWatch)
	for c, pattern := range patterns {
		if _, err := c.Ask("PSUBSCRIBE", pattern); err != nil {
			return nil, err
		}
		watch.add(c.Conn.Conn)
	}
	return watch, nil
}

// recordEvent adds the key of a keyspace notification to the set. The elements of words are "pmessage", the pattern,
// the channel and the message. The key is in one of two places, here for a SET of the key k in database 0:
//
//	channel             message
//	__keyspace@0__:k    set
//	__keyevent@0__:set  k
func (s *changeSet) recordEvent(words []string) error {
	if len(words) != 4 {
		return nil
	}
	head, key, _ := strings.Cut(words[2], "__:")
	kind, number, _ := strings.Cut(head, "@")
	db, err := strconv.Atoi(number)
	if err != nil {
		return fmt.Errorf("%w: the event %.100q", respclient.ErrProtocol, words[2])
	}
	if kind == "__keyevent" {
		key = words[3]
	}
	s.add(db, key)
	return nil
}
