package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
)

// unsupportedItems collects the source's values and commands that Redoubt does not support.
type unsupportedItems struct {
	n     int
	first []string
	// warned is the text of the last warning. An RDB file is read once to check it and once more to send it, and both
	// passes find the same items. checkUnsupported compares with warned to avoid printing the warning twice.
	warned string
}

const unsupportedShownMax = 10

func (f *unsupportedItems) add(db int, key []byte, what string) {
	if f.n++; f.n <= unsupportedShownMax {
		f.first = append(f.first, fmt.Sprintf("database %d, key %.100q: %s", db, key, what))
	}
}

func (f *unsupportedItems) String() string {
	text := strings.Join(f.first, "; ")
	if more := f.n - len(f.first); more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	if strings.Contains(text, "vectorset") || strings.Contains(text, `"VADD"`) {
		text += "; in place of a vector set, a search index can hold vectors"
	}
	if strings.Contains(text, "crosses slots") {
		text += "; to keep such a rule, " + seriesrules.Remedy
	}
	return text
}

// checkUnsupported fails if anything unsupported has been collected in im.unsupported. With --skip-unsupported it
// empties the collection instead, and prints a warning unless that would repeat the last warning.
func (im *importer) checkUnsupported() error {
	if im.unsupported.n == 0 {
		return nil
	}
	found := im.unsupported.String()
	switch {
	case !im.opts.SkipUnsupported:
		return fmt.Errorf("the source has unsupported data (%s); --skip-unsupported skips it", found)
	case found != im.unsupported.warned:
		im.ui.Warnf("unsupported data was left out: %s", found)
	}
	im.unsupported = unsupportedItems{warned: found}
	return nil
}

// validateRDB reads the whole RDB file first, so that problems are reported before the cluster is changed. It skips a
// pipe, which can be read only once.
func (im *importer) validateRDB(ctx context.Context, in *dump, room capacity) error {
	f := in.files[0]
	if f.rewind() != nil {
		if room.limit > 0 {
			im.ui.Warnf("whether the keys fit into the cluster's memory could not be checked, because a pipe can be read only once")
		}
		return nil
	}
	im.ui.Progress.Begin("checked", f.size)
	tried, err := im.try(f)
	if err == nil {
		im.noteFieldTTLs(tried)
		err = cmp.Or(f.rewind(), im.refuseLosses())
	}
	if err == nil && tried.HasStreamExtras {
		err = cmp.Or(im.noteStreamState(f), f.rewind(), im.refuseLosses())
	}
	if err == nil {
		err = cmp.Or(im.checkFileFits(ctx, f, room), f.rewind())
	}
	return err
}

// send queues the keys of an RDB file for the cluster, or only counts them in a dry run. size is the file's size for
// the progress bar, or 0 if that is unknown.
func (im *importer) send(src io.Reader, size int64) (*redisimport.File, error) {
	var note func(int, []byte, string)
	if im.opts.SkipUnsupported {
		note = im.unsupported.add
	}
	if im.opts.DryRun {
		im.ui.Progress.Begin("counted", size)
		return im.try(src)
	}
	im.ui.Progress.Begin("sent", size)
	return im.read(src, note, im.sender.enqueue)
}

func discard(*redisimport.Call) error { return nil }

func sendOptions(replace bool) redisimport.Options {
	return redisimport.Options{RestoreBytesMax: redisimport.RestoreBytesDefault, Temp: redisimport.TempDefault, TempInSlot: true, Replace: replace}
}

func (im *importer) checkDatabase(db int) error {
	if db >= im.databases {
		return fmt.Errorf("database %d has keys, the cluster has %d databases (databases)", db, im.databases)
	}
	return nil
}

// read turns the keys of an RDB file into calls, and passes each call to the function take. Data that Redoubt does not
// support is skipped, and reported to the function leaveOut. If leaveOut is nil, such data is an error. The returned
// File has the counts of what was read, even after an error. It is nil only if the file's header is invalid.
func (im *importer) read(src io.Reader, leaveOut func(int, []byte, string), take redisimport.Sink) (*redisimport.File, error) {
	o := sendOptions(im.opts.Replace)
	o.Now, o.OnUnsupported = time.Now().UnixMilli(), leaveOut
	o.Level = im.level
	return im.readWith(src, o, im.limits.noteLacks(leaveOut, im.noteCrossingRules(leaveOut, take)))
}

func (im *importer) readWith(src io.Reader, o redisimport.Options, take redisimport.Sink) (*redisimport.File, error) {
	f, err := redisimport.OpenFile(src, o, func(c *redisimport.Call) error {
		if err := im.checkDatabase(c.DB); err != nil {
			return err
		}
		return take(c)
	})
	if err != nil {
		return nil, err
	}
	for more := true; more; {
		if more, err = f.Next(); err != nil {
			return f, err
		}
		im.ui.Progress.Update(f.Offset(), f.Keys)
	}
	return f, nil
}

// report prints the summary of a file import.
func (im *importer) report(out io.Writer, done *redisimport.File, took time.Duration) {
	_ = im.checkUnsupported() // This only warns: without --skip-unsupported the import has already failed.
	im.noteFieldTTLs(done)    // A pipe has not been read before.
	if im.opts.DryRun {
		fmt.Fprintf(out, "dry run, nothing was changed: %d keys would be sent", done.Keys)
	} else {
		fmt.Fprintf(out, "%d keys imported in %s", done.Keys-im.sender.kept, took.Round(10*time.Millisecond))
	}
	for _, more := range []struct {
		n    uint64
		text string
	}{
		{done.Expired, "%d had expired"}, {done.Empty, "%d empty collections were skipped"},
		{im.sender.kept, "%d were in the cluster already and were kept"},
	} {
		if more.n > 0 {
			fmt.Fprintf(out, ", "+more.text, more.n)
		}
	}
	if done.Keys+done.Expired+done.Empty == 0 {
		fmt.Fprint(out, ": the source is empty")
	}
	fmt.Fprintln(out)
}
