package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// This file builds the "redoubt diff" command that a cut-over prints, with which the operator can prove that the import
// was complete. A comparison during the import cannot do that, because the busiest keys change while they are compared.
// After the cut-over, the source no longer changes. The cluster does, but its archive, which is the stored copy of its
// log, can show the cluster as it was at the cut-over. So comparing the source with that moment of the archive covers
// every key.

// uploadTimeout is how long a cut-over waits for the archive to have the log up to the moment of the cut-over.
const uploadTimeout = 5 * time.Second

// archivedMoment is a point in the cluster's log, in a form by which "redoubt diff" can find it in the archive.
type archivedMoment struct {
	// text names the moment on the command line. "redoubt diff" takes an argument of the form ARCHIVE@MOMENT, and text
	// is the part after the "@", such as "before:1234".
	text string
	// applied maps the id of each shard to the last log index that the shard had applied at the moment. A cluster
	// without shards has one entry, under the id "".
	applied map[string]uint64
	err     error // set if the moment could not be read
}

// readMoment returns the present moment of a cluster without shards. It names the moment by an index of the log, which
// is exact.
func (im *importer) readMoment(ctx context.Context, leader string) archivedMoment {
	index, _, err := readLogEnd(ctx, im.Admin, leader)
	return archivedMoment{fmt.Sprintf("before:%d", index+1), map[string]uint64{"": index}, err}
}

// readShardsMoment returns the present moment of a cluster with or without shards. Each shard has a log of its own, so
// no single index can name a moment of several shards. But the entries of a log also carry a time. So with shards,
// readShardsMoment asks each shard which time its log has reached, and names the moment by the latest of these times.
func (im *importer) readShardsMoment(ctx context.Context) archivedMoment {
	shards, err := clusterclient.FetchSlotMap(ctx, im.Admin)
	if err != nil {
		return archivedMoment{err: err}
	}
	applied, latest := map[string]uint64{}, int64(0)
	for _, s := range shards {
		leader, err := s.Admin.LeaderAddr(ctx)
		if err != nil {
			return archivedMoment{err: s.Wrap(err)}
		}
		if !shards.Sharded() {
			return im.readMoment(ctx, leader)
		}
		index, millis, err := readLogEnd(ctx, s.Admin, leader)
		if err != nil {
			return archivedMoment{err: s.Wrap(err)}
		}
		applied[s.Shard], latest = index, max(latest, millis)
	}
	return archivedMoment{text: archive.FormatTime(latest), applied: applied}
}

func readLogEnd(ctx context.Context, a *clusterclient.Admin, addr string) (index uint64, millis int64, _ error) {
	info, err := a.Info(ctx, addr, "raft")
	index, indexErr := strconv.ParseUint(info["raft_applied_index"], 10, 64)
	millis, timeErr := strconv.ParseInt(info["raft_log_time_ms"], 10, 64)
	return index, millis, cmp.Or(err, indexErr, timeErr)
}

func (im *importer) hasArchive(ctx context.Context) bool {
	st, err := im.AwaitLeader(ctx)
	return err == nil && st.Archive != nil
}

// archiveView is what the shards say of their archives.
type archiveView struct {
	urls      []string
	cluster   string // the cluster's id in the archive
	encrypted bool
}

var (
	errNoArchive   = errors.New("a shard has no archive")
	errNotUploaded = retry.NotYet(errors.New("the archive does not have this moment yet"))
)

// viewArchive asks each shard about its archive. If some shard's archive has not yet reached the moment m, it returns
// errNotUploaded, and v is valid all the same. With any other error v is empty.
func (im *importer) viewArchive(ctx context.Context, m archivedMoment) (v archiveView, pending error) {
	all, err := clusterclient.Shards(ctx, im.Admin)
	if err != nil {
		return archiveView{}, err
	}
	for i := range all.Shards {
		st, err := im.ForShard(&all.Shards[i]).AwaitLeader(ctx)
		if err != nil {
			return archiveView{}, err
		}
		if st.Archive == nil {
			return archiveView{}, errNoArchive
		}
		if !slices.Contains(v.urls, st.Archive.URL) {
			v.urls = append(v.urls, st.Archive.URL)
		}
		v.cluster = cmp.Or(all.Cluster, slots.ShardID(st.ClusterID))
		v.encrypted = v.encrypted || len(st.Archive.Settings.RecipientsOf) > 0
		if st.Archive.To.Index < cmp.Or(m.applied[all.Shards[i].Shard], m.applied[""]) {
			pending = errNotUploaded
		}
	}
	return v, pending
}

// describeProof returns the text that tells the operator how to compare the source with the archive at the moment m. It
// returns "" if the cluster has no archive. The parameter overwritten says that Sentinels will make the source a
// replica of the cluster, which replaces the source's data. The text then suggests comparing a saved dump instead.
func (im *importer) describeProof(ctx context.Context, s *liveSource, m archivedMoment, overwritten bool) string {
	var v archiveView
	loop := retry.Loop{Patience: uploadTimeout, Idempotent: true}
	err := loop.Run(ctx, func() (err error) {
		v, err = im.viewArchive(ctx, m)
		return err
	})
	switch {
	case errors.Is(err, errNoArchive):
		return ""
	case m.err != nil || v.urls == nil:
		return fmt.Sprintf("warning: the moment of the cut-over in the archive, if there is one, could not be found: %s\n",
			terminal.Sanitize(cmp.Or(m.err, err).Error()))
	}
	lines := []string{"This compares every key of the source with the archive at the moment of the cut-over:"}
	if overwritten {
		lines[0] = "The Sentinels overwrite the source. If you saved a dump after its writes had stopped, this compares every " +
			"key of that with the archive at the moment of the cut-over:"
	}
	lines = append(lines, "  "+s.diffCommand(v, m, overwritten))
	if !overwritten && s.opts.Password != "" {
		lines = append(lines, "It takes the source's password from "+SourcePasswordEnv+".")
	}
	if place, _ := objstore.ParseURL(v.urls[0]); place.Dir != "" { // The node has checked its URL.
		lines = append(lines, "The archive is a folder, so run it on a node's machine, as the node's user (sudo -u redoubt).")
	}
	if v.encrypted {
		lines = append(lines, "Add --identity with the archive's private key.")
	}
	if err != nil {
		lines = append(lines, `Run it once "redoubt cluster status" shows that the archive has caught up.`)
	}
	for i := range lines {
		lines[i] = terminal.Sanitize(lines[i]) + "\n"
	}
	return strings.Join(lines, "")
}

// diffCommand returns the "redoubt diff" command line, quoted for a shell and without the source's password. If ofDump
// is set, the command compares the file dump.rdb instead of the running source.
func (s *liveSource) diffCommand(v archiveView, m archivedMoment, ofDump bool) string {
	words := []string{"redoubt", "diff", "dump.rdb", strings.Join(v.urls, ",") + "@" + m.text, "--cluster", v.cluster}
	if !ofDump {
		words[2] = s.urlWithoutPassword()
		words = append(words, s.tlsFlags()...)
	}
	for i := range words {
		words[i] = terminal.ShellQuote(words[i])
	}
	return strings.Join(words, " ")
}

func (s *liveSource) urlWithoutPassword() string {
	u := url.URL{Scheme: "redis", Host: s.addr()}
	if s.opts.TLS {
		u.Scheme = "rediss"
	}
	if s.opts.User != "" {
		u.User = url.UserPassword(s.opts.User, "") // Without the colon, the name would be taken for a password.
	}
	return u.String()
}

func (s *liveSource) tlsFlags() (words []string) {
	o := s.opts
	for _, flag := range [][2]string{
		{"--cacert", o.Files.CA}, {"--cacertdir", o.Files.CADir}, {"--cert", o.Files.Cert}, {"--key", o.Files.Key}, {"--sni", o.ServerName},
	} {
		if o.TLS && flag[1] != "" {
			words = append(words, flag[:]...)
		}
	}
	return words
}
