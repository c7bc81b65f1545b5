// Package cmdload generates the loads of the benchmark's mode "cost-by-command": about a hundred everyday commands and
// patterns, which rows.txt lists. features.txt has the loads of the mode "features". The package starts no server and
// measures only the rate.
package cmdload

import (
	_ "embed"
	"fmt"
	"strings"
)

//go:embed rows.txt
var rowsText string

//go:embed features.txt
var featuresText string

// Row describes a load. Each of its connections sends a pipeline of operations and waits for all replies, again and
// again. An operation may consist of several commands and round trips.
type Row struct {
	Name            string
	Conns, Pipeline int

	setup, operation []roundTrip
	scripts          []string // the sources of those that the operation calls
	idle             int
	subscribers      int
	reconnects       bool
	needsIDs         bool // whether the operation has $ids
}

// Rows returns the everyday loads.
func Rows() ([]Row, error) { return parseRows(rowsText) }

// Feature is a load, and what a server does for comparison that may lack its commands.
type Feature struct {
	Row
	Peer Row
}

// Title names both loads.
func (f Feature) Title() string {
	if f.Peer.Name == f.Name {
		return f.Name
	}
	return f.Name + ", " + f.Peer.Name
}

// Features returns the loads of features.txt.
func Features() (features []Feature, err error) {
	rows, err := parseRows(featuresText)
	for _, r := range rows {
		if strings.HasPrefix(r.Name, "beside ") {
			features[len(features)-1].Peer = r
		} else {
			features = append(features, Feature{r, r})
		}
	}
	return features, err
}

func parseRows(text string) (rows []Row, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		row, err := parseRow(line)
		if err != nil {
			return nil, fmt.Errorf("row %q: %w", line, err)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func parseRow(line string) (r Row, err error) {
	columns := strings.Split(line, "|")
	if len(columns) != 4 {
		return r, fmt.Errorf("%d columns instead of 4", len(columns))
	}
	for i := range columns {
		columns[i] = strings.TrimSpace(columns[i])
	}
	r.Name = columns[0]
	if _, err := fmt.Sscanf(columns[1], "%dx%d", &r.Conns, &r.Pipeline); err != nil {
		return r, err
	}
	if err := r.parseSetup(columns[2]); err != nil {
		return r, err
	}
	operation := columns[3]
	r.needsIDs = strings.Contains(operation, idsWord)
	for word := range strings.FieldsSeq(operation) {
		if source, ok := scripts[word]; ok {
			r.scripts = append(r.scripts, source)
		}
	}
	r.operation, err = parseRoundTrips(operation)
	return r, err
}

func (r *Row) parseSetup(text string) (err error) {
	switch kind, count, _ := strings.Cut(text, " "); kind {
	case "idle":
		_, err = fmt.Sscan(count, &r.idle)
	case "subscribers":
		_, err = fmt.Sscan(count, &r.subscribers)
	case "reconnect":
		r.reconnects = true
	default:
		r.setup, err = parseRoundTrips(text)
	}
	return err
}
