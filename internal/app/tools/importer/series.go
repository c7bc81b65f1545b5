package importer

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
)

func describeCrossing(destination string) string {
	return fmt.Sprintf("its rule to %.100q, which crosses slots", destination)
}

// noteCrossingRules returns a Sink that passes calls on to the function take. If the cluster has shards, that Sink
// first removes from each time series the rules that cross slots, and reports them to the function leaveOut. The series
// itself is still imported. If leaveOut is nil, such a rule is an error instead.
func (im *importer) noteCrossingRules(leaveOut func(int, []byte, string), take redisimport.Sink) redisimport.Sink {
	if !im.sharded {
		return take
	}
	return func(c *redisimport.Call) error {
		for _, destination := range redisimport.CutCrossingRules(c) {
			if leaveOut == nil {
				return fmt.Errorf("key %.100q: %s; %s", c.Key, describeCrossing(destination), seriesrules.Remedy)
			}
			leaveOut(c.DB, c.Key, describeCrossing(destination))
		}
		return take(c)
	}
}

// checkSourceSeries refuses a running source whose settings for time series would make its series behave differently in
// the cluster. If the cluster has shards, it also refuses rules that cross slots, unless --skip-unsupported was given.
func (im *importer) checkSourceSeries(ctx context.Context, source *sourceMasters) error {
	if _, err := im.surveyTarget(ctx); err != nil {
		return err
	}
	for _, m := range source.Masters {
		c, err := source.conn(ctx, m.Addr)
		if err != nil {
			return err
		}
		if !seriesinfo.HasModule(c.words) {
			continue
		}
		if err := im.checkSeriesSettings(c); err != nil {
			return err
		}
		if im.sharded {
			err = c.eachDatabase(func() error {
				return seriesrules.FindCrossing(ctx, c.Conn.Conn, func(source, destination string) {
					im.unsupported.add(c.DB, []byte(source), describeCrossing(destination))
				})
			})
		}
		if err != nil {
			return fmt.Errorf("read the rules of time series at %s: %w", c.Addr, err)
		}
	}
	return im.checkUnsupported()
}

// checkSeriesSettings only warns of settings that cannot be read, because a series that is copied whole keeps its own
// options and rules. A live import also needs noteUncheckedSeries.
func (im *importer) checkSeriesSettings(c *sourceConn) error {
	err := seriesinfo.CheckSource(c.words)
	if errors.Is(err, seriesinfo.ErrUnchecked) {
		im.ui.Warnf("%s", err.Error())
		return nil
	}
	return err
}

// mayDifferInSeries reports whether the source hides its settings for time series although its clients use series, or
// may do so. A live import runs their commands again, and these create series with the cluster's defaults.
func (c *sourceConn) mayDifferInSeries() bool {
	if !seriesinfo.HasModule(c.words) || !errors.Is(seriesinfo.CheckSource(c.words), seriesinfo.ErrUnchecked) {
		return false
	}
	stats := strings.ToLower(strings.Join(c.words("INFO", "commandstats"), ""))
	return stats == "" || strings.Contains(stats, "cmdstat_ts.")
}

// noteUncheckedSeries records the loss of which mayDifferInSeries has told.
func (im *importer) noteUncheckedSeries() {
	im.recordLoss(seriesinfo.ErrUnchecked.Error() + ", so let the source's user run those commands")
}

const guessedTimes = "the source's clients use TS.INCRBY or TS.DECRBY: a sample whose time the source does not pass on gets " +
	"the time of its import, and a later change before that time counts as a failed write"

var errSampleTimes = errors.New(psync.LossOfSampleTimes + "; import an RDB file, or accept that with --lose-sample-times")

func (im *importer) noteIncrements(c *sourceConn) {
	stats := strings.ToLower(strings.Join(c.words("INFO", "commandstats"), ""))
	if strings.Contains(stats, "cmdstat_ts.incrby") || strings.Contains(stats, "cmdstat_ts.decrby") {
		im.ui.Warnf("%s", guessedTimes)
	}
}

// recheckSeries checks the source's settings for time series while a live import is in progress. The leader has checked
// them when the import began, but it may have lacked the right to read them, and they may have changed since.
func (im *importer) recheckSeries(ctx context.Context, s *liveSource) error {
	c, err := s.dial(ctx, s.addr())
	if err != nil && im.opts.CutOver {
		return err
	}
	if err != nil { // Nothing is final before the cut-over, which checks again.
		im.ui.Warnf("the source's role, size and ts-* settings could not be checked from here: %s", err.Error())
		return nil
	}
	defer c.Close()
	if !seriesinfo.HasModule(c.words) {
		return nil
	}
	im.noteIncrements(c)
	if c.mayDifferInSeries() {
		im.noteUncheckedSeries()
	}
	if err := im.checkSeriesSettings(c); err != nil {
		return fmt.Errorf("%w; then abort this import (redoubt import --stop) and start it again", err)
	}
	return nil
}

// words runs a command, and returns its reply as a flat list of strings, or nil after any error. It has the form that
// the type seriesinfo.Ask requires.
func (c *sourceConn) words(command ...string) []string {
	v, err := c.Ask(command...)
	if err != nil {
		return nil // If the connection is broken, the next command reports that.
	}
	return v.Flat()
}

func (c *sourceConn) eachDatabase(visit func() error) error {
	dbs, err := c.Databases()
	if err != nil {
		return err
	}
	for _, db := range dbs {
		if err := c.Select(db); err != nil {
			return err
		}
		if err := visit(); err != nil {
			return err
		}
	}
	return nil
}

// dumpedSeries is a time series that has been read with DUMP, but cannot be sent yet. DUMP leaves out the series'
// rules, so the source must first be asked for those with TS.INFO.
type dumpedSeries struct {
	keyRead
	payload  []byte
	deadline int64
}

func isSeries(payload []byte) bool {
	id, ofModule := rdb.PayloadModule(payload)
	return ofModule && id.Name() == seriesinfo.TypeName
}

// storeDumped sends the series in c.dumped to the cluster. It first asks their server for their rules with TS.INFO, and
// adds the rules to the payloads.
func (c *keyCopier) storeDumped(conn *sourceConn, replace bool, redirected map[string][]keyRead) error {
	var buf []byte
	for _, d := range c.dumped {
		buf = d.appendCommand(buf, "TS.INFO")
	}
	if err := conn.SendRaw(buf); err != nil {
		return sourceError{err}
	}
	for _, d := range c.dumped {
		info, err := d.receive(conn)
		if err != nil {
			return sourceError{fmt.Errorf("TS.INFO at %s: %w", conn.Addr, err)}
		}
		if d.redirect(errcode.OfValue(info), conn, redirected) {
			continue
		}
		links, err := seriesrules.ParseLinks(info)
		if err != nil {
			return sourceError{fmt.Errorf("the key %.100q at %s: %w", d.key, conn.Addr, err)}
		}
		if err := c.storeSeries(dbKey{conn.DB, d.key}, d, links, replace); err != nil {
			return err
		}
	}
	return nil
}

func (c *keyCopier) storeSeries(k dbKey, d dumpedSeries, links seriesinfo.Links, replace bool) error {
	im := c.im
	if links.Source != nil {
		c.noteLinked(*links.Source)
	}
	var kept []seriesinfo.Rule
	for _, rule := range links.Rules {
		c.noteLinked(rule.Destination)
		if im.sharded && seriesrules.Crosses(k.key, rule.Destination) {
			im.unsupported.add(k.db, []byte(k.key), describeCrossing(rule.Destination))
		} else {
			kept = append(kept, rule)
		}
	}
	links.Rules = kept
	payload, err := redisimport.WithLinks(d.payload, links)
	if err != nil {
		im.unsupported.add(k.db, []byte(k.key), err.Error())
		payload = nil
	}
	if im.unsupported.n > 0 && !im.opts.SkipUnsupported {
		return im.checkUnsupported()
	}
	return c.store(k, payload, d.deadline, replace)
}

func (c *keyCopier) noteLinked(key string) {
	if c.linked != nil {
		c.linked[key] = true
	}
}
