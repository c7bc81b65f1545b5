package importer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// This file copies the definitions of search indexes. A running source is asked for them with FT.INFO, which does not
// depend on how its version of the search module stores them. The definitions in a file are decoded by package
// redisimport.

// searchIndexes returns the commands that define the source's indexes. A source without search has none.
func (m *sourceMasters) searchIndexes(ctx context.Context) (commands [][]string, err error) {
	c, err := m.conn(ctx, m.Masters[0].Addr) // All masters have the same indexes.
	if err != nil {
		return nil, err
	}
	names, err := c.Ask("FT._LIST")
	if errcode.Is(err, errcode.UnknownCommand) {
		return nil, nil
	} else if err != nil {
		return nil, sourceError{err}
	}
	for _, name := range names.Strings() {
		info, err := c.Ask("FT.INFO", name)
		if err != nil {
			return nil, sourceError{err}
		}
		commands = append(commands, createCommand(name, info))
		synonyms, _ := c.Ask("FT.SYNDUMP", name) // Not every server with search has synonyms.
		commands = append(commands, synonymCommands(name, synonyms)...)
		aliases, err := c.Ask("FT.ALIASLIST", name)
		if isReply(err) { // The command is new in Redis 8.10.
			m.hidesAliases = true
		} else if err != nil {
			return nil, sourceError{err}
		}
		for _, alias := range aliases.Strings() {
			commands = append(commands, []string{"FT.ALIASUPDATE", alias, name})
		}
	}
	if !m.hidesAliases || m.aliasHints == nil {
		return commands, nil
	}
	for _, alias := range m.aliasHints() {
		// FT.INFO lists no aliases, but takes one in place of its index. A name that is no alias any more is refused.
		info, err := c.Ask("FT.INFO", alias)
		if err != nil && !isReply(err) {
			return nil, sourceError{err}
		}
		if index := member(info, "index_name").Str; index != "" && index != alias {
			commands = append(commands, []string{"FT.ALIASUPDATE", alias, index})
		}
	}
	return commands, nil
}

// noteHiddenAliases records a loss if a scanned source has indexes and cannot list their aliases. Call it after
// readIndexes. The counts of commands cannot rule aliases out, because those outlast a restart or failover.
func (im *importer) noteHiddenAliases(ctx context.Context, source *sourceMasters) error {
	if !source.hidesAliases {
		return nil
	}
	c, err := source.conn(ctx, source.Masters[0].Addr)
	if err != nil {
		return err
	}
	v, err := c.Ask("COMMAND", "INFO", "FT.ALIASADD")
	if hasNoAliases := err == nil && len(v.Elems) == 1 && v.Elems[0].IsNull(); !hasNoAliases {
		im.noteLoss("any aliases of search indexes are not copied, because %s does not answer FT.ALIASLIST", c.Addr)
	}
	return nil
}

// synonymCommands turns a reply of FT.SYNDUMP into one FT.SYNUPDATE for each group of synonyms. The reply is arranged
// the other way around: it has each word, followed by the list of that word's groups.
func synonymCommands(index string, dump respclient.Value) (commands [][]string) {
	places := map[string]int{}
	for i := 0; i+1 < len(dump.Elems); i += 2 {
		for _, group := range dump.Elems[i+1].Strings() {
			if _, known := places[group]; !known {
				places[group] = len(commands)
				commands = append(commands, []string{"FT.SYNUPDATE", index, group})
			}
			commands[places[group]] = append(commands[places[group]], dump.Elems[i].Str)
		}
	}
	return commands
}

// member returns the value with the given name from a reply in which names and values alternate.
func member(v respclient.Value, name string) respclient.Value {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if v.Elems[i].Str == name {
			return v.Elems[i+1]
		}
	}
	return respclient.Value{}
}

func counted(option string, list []string) []string {
	return append([]string{option, strconv.Itoa(len(list))}, list...)
}

// createCommand returns the FT.CREATE that defines the index which a reply of FT.INFO describes. It copies the options
// of the index and of its fields without checking whether Redoubt supports them. So if Redoubt lacks an option, the
// cluster refuses the command and names the option, which is better than an index that silently differs. Vector fields
// are an exception: only the parameters that fieldWords lists are copied.
func createCommand(name string, info respclient.Value) []string {
	def := member(info, "index_definition")
	words := []string{"FT.CREATE", name, "ON", member(def, "key_type").Str}
	words = append(words, counted("PREFIX", member(def, "prefixes").Strings())...)
	for _, option := range [][2]string{
		{"filter", "FILTER"}, {"default_language", "LANGUAGE"}, {"language_field", "LANGUAGE_FIELD"},
		{"default_score", "SCORE"}, {"score_field", "SCORE_FIELD"}, {"payload_field", "PAYLOAD_FIELD"},
	} {
		// Some versions report "__language" as the language field and "__payload" as the payload field, although the
		// index was created without such fields. So these two values are not copied.
		if value := member(def, option[0]).Text(); value != "" && value != "__language" && value != "__payload" {
			words = append(words, option[1], value)
		}
	}
	if stop := member(info, "stopwords_list"); stop.Kind == respclient.Array {
		words = append(words, counted("STOPWORDS", stop.Strings())...)
	}
	words = append(append(words, member(info, "index_options").Strings()...), "SCHEMA")
	for _, attribute := range member(info, "attributes").Elems {
		words = append(words, fieldWords(attribute)...)
	}
	return words
}

// fieldWords returns the words that define one field in the SCHEMA of FT.CREATE. attribute is the field's description
// in FT.INFO, which reads "identifier PATH attribute NAME type TYPE", followed by options and flags.
func fieldWords(attribute respclient.Value) []string {
	const head = 6
	all, f := attribute.Strings(), attribute.Fields()
	words, rest := []string{f["identifier"], "AS", f["attribute"], f["type"]}, all[min(head, len(all)):]
	if f["type"] != "VECTOR" {
		if i := slices.Index(rest, "SEPARATOR"); i >= 0 && i+1 < len(rest) && rest[i+1] == "" {
			rest = slices.Delete(rest, i, i+2)
		}
		return append(words, rest...)
	}
	var params []string
	// The parameter "compression" of the algorithm SVS-VAMANA is left out on purpose. It has no effect in Redoubt, and
	// FT.INFO may report a value for it that FT.CREATE does not accept.
	for _, p := range [][2]string{
		{"data_type", "TYPE"}, {"dim", "DIM"}, {"distance_metric", "DISTANCE_METRIC"}, {"M", "M"},
		{"ef_construction", "EF_CONSTRUCTION"}, {"ef_runtime", "EF_RUNTIME"},
		{"graph_max_degree", "GRAPH_MAX_DEGREE"}, {"construction_window_size", "CONSTRUCTION_WINDOW_SIZE"},
	} {
		if f[p[0]] != "" {
			params = append(params, p[1], f[p[0]])
		}
	}
	words = append(words, counted(f["algorithm"], params)...)
	if slices.Contains(rest, "INDEXMISSING") {
		words = append(words, "INDEXMISSING")
	}
	return words
}

// readIndexes returns the commands that define the source's search indexes. If the source refuses to tell them, that is
// recorded as a loss, unless its INFO shows that it has none.
func (im *importer) readIndexes(ctx context.Context, source *sourceMasters) ([][]string, error) {
	commands, err := source.searchIndexes(ctx)
	if !isReply(err) {
		return commands, err
	}
	c, connErr := source.conn(ctx, source.Masters[0].Addr)
	if connErr != nil {
		return nil, connErr
	}
	if respclient.ParseInfo(strings.Join(c.words("INFO", "modules"), ""))["search_number_of_indexes"] != "0" {
		im.noteLoss("search indexes are not copied: %s", err.Error())
	}
	return nil, nil
}

// existingIndex says what becomes of an index of the cluster that has the same name as one of the source.
type existingIndex int

const (
	unexpectedIndex existingIndex = iota // It stays, and the source's index counts as lost.
	keepIndex
	replaceIndex
)

// indexPolicy returns what --replace and --merge ask for.
func (o Options) indexPolicy() existingIndex {
	switch {
	case o.Replace:
		return replaceIndex
	case o.Merge:
		return keepIndex
	}
	return unexpectedIndex
}

// defineIndexes sends commands that define search indexes to the cluster. Each failure is recorded as a loss.
func (im *importer) defineIndexes(ctx context.Context, commands [][]string, existing existingIndex) {
	for _, words := range commands {
		err := rehearseIndex(words) // An index that works must not be dropped for one that is then refused.
		if err == nil && existing == replaceIndex && words[0] == "FT.CREATE" {
			err = im.dropIndex(ctx, words[1])
		}
		if err == nil {
			err = im.tellLeader(ctx, words...)
		}
		if err != nil && (existing != keepIndex || !errcode.Is(err, errcode.AlreadyExists)) {
			im.noteLoss("a search index is not copied: %s; the command was %q", err.Error(), words)
		}
	}
}

// dropIndex drops an index if the cluster has it.
func (im *importer) dropIndex(ctx context.Context, name string) error {
	if err := im.tellLeader(ctx, "FT.DROPINDEX", name); !errors.As(err, new(*clusterclient.Refusal)) {
		return err
	}
	return nil
}

func (im *importer) tellLeader(ctx context.Context, words ...string) error {
	leader, err := im.LeaderAddr(ctx)
	if err == nil {
		_, err = im.Do(ctx, leader, words...)
	}
	return err
}

// defineIndexesOfFile creates the search indexes of a file, after the file's keys have been sent. A dry run only tests
// whether the cluster would accept the indexes.
//
// The commands for an AOF come from replaying it on a Redoubt state machine in this process. That machine describes its
// indexes with internal commands such as FT._CREATEIFNX, which act on one shard only. defineIndexesOfFile replaces them
// with the public commands, such as FT.CREATE, which reach all shards.
func (im *importer) defineIndexesOfFile(ctx context.Context, commands [][]string) {
	for i, words := range commands {
		words[0] = cmp.Or(forAllShards[words[0]], words[0])
		// SKIPINITIALSCAN would leave the existing keys out of the index. The imported keys exist already, and must be
		// indexed, so the option is removed.
		if skip := slices.IndexFunc(words, isWord("SKIPINITIALSCAN")); words[0] == "FT.CREATE" && skip > 1 &&
			skip < slices.IndexFunc(words, isWord("SCHEMA")) {
			commands[i] = slices.Delete(words, skip, skip+1)
		}
	}
	if im.opts.DryRun {
		im.rehearseIndexes(commands)
	} else {
		im.defineIndexes(ctx, commands, im.opts.indexPolicy())
	}
}

var forAllShards = map[string]string{"FT._CREATEIFNX": "FT.CREATE", "FT._ALIASADDIFNX": "FT.ALIASUPDATE"}

func isWord(word string) func(string) bool {
	return func(s string) bool { return strings.EqualFold(s, word) }
}

// indexesIn returns the commands that define the search indexes of an RDB file. If the definitions cannot be decoded,
// it calls warn. Call indexesIn only after f has been read to its end.
func indexesIn(f *redisimport.File, warn func(format string, a ...any)) [][]string {
	commands, err := f.Indexes()
	if err != nil {
		warn("the search indexes of the file are not copied: %s", err.Error())
	}
	return commands
}

// indexesOf returns the commands that define the source's search indexes, which it reads over connections of its own.
func (im *importer) indexesOf(ctx context.Context, s *liveSource) ([][]string, error) {
	source, err := im.openMasters(ctx, s)
	if err != nil {
		return nil, err
	}
	defer source.Disconnect()
	return im.readIndexes(ctx, source)
}
