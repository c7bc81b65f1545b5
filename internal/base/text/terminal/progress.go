package terminal

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"
)

const (
	barWidth      = 30
	barPeriod     = 200 * time.Millisecond
	linePeriod    = 5 * time.Second
	progressEvery = 64 // calls of Update between clock reads
)

// Progress reports on a long transfer, with a bar on a terminal and with occasional lines elsewhere.
type Progress struct {
	Out       io.Writer
	Terminal  bool
	stage     string
	Total     int64 // in bytes, or 0 if unknown
	Start     time.Time
	printedAt time.Time
	calls     int
	Bytes     int64
	Keys      uint64
}

// NewProgress returns a Progress that prints to out.
func NewProgress(out io.Writer) *Progress {
	return &Progress{Out: out, Terminal: IsTerminal(out)}
}

// Begin ends the current stage, if any, and starts a new one.
func (p *Progress) Begin(what string, total int64) {
	p.End()
	now := time.Now()
	*p = Progress{Out: p.Out, Terminal: p.Terminal, stage: what, Total: total, Start: now, printedAt: now}
}

// Update records progress. It is cheap enough to call for every key.
func (p *Progress) Update(bytes int64, keys uint64) {
	p.Bytes, p.Keys = bytes, keys
	if p.calls++; p.calls%progressEvery == 0 {
		p.UpdateNow(bytes, keys)
	}
}

// UpdateNow records progress and checks on every call whether a report is due. It suits infrequent callers.
func (p *Progress) UpdateNow(bytes int64, keys uint64) {
	p.Bytes, p.Keys = bytes, keys
	period := linePeriod
	if p.Terminal {
		period = barPeriod
	}
	if now := time.Now(); now.Sub(p.printedAt) >= period {
		p.printedAt = now
		p.render(now)
	}
}

func (p *Progress) render(now time.Time) {
	text := p.Text(now.Sub(p.Start))
	if p.Terminal {
		fmt.Fprintf(p.Out, "\r\x1b[K%s", text)
	} else {
		fmt.Fprintln(p.Out, text)
	}
}

// Text formats the progress of a stage that has been running for the given time.
func (p *Progress) Text(took time.Duration) string {
	rate := float64(p.Bytes) / max(took.Seconds(), 0.001)
	keys := ""
	if p.Keys > 0 {
		keys = fmt.Sprintf(" %d keys,", p.Keys)
	}
	if p.Total <= 0 {
		return fmt.Sprintf("%s %s,%s %s/s", p.stage, FormatBytes(p.Bytes), keys, FormatBytes(rate))
	}
	share := min(float64(p.Bytes)/float64(p.Total), 1)
	left := time.Duration(float64(p.Total-p.Bytes) / max(rate, 1) * float64(time.Second)).Round(time.Second)
	text := fmt.Sprintf("%3.0f%% %s %s of %s,%s %s/s, %s left", 100*share, p.stage, FormatBytes(p.Bytes), FormatBytes(p.Total), keys, FormatBytes(rate), left)
	if !p.Terminal {
		return text
	}
	width := barWidth
	if f, ok := p.Out.(*os.File); ok { // A line that wraps cannot be redrawn.
		if columns, _, err := term.GetSize(int(f.Fd())); err == nil && columns > 0 {
			width = max(0, min(width, columns-len("[] "+text)-1))
		}
	}
	full := int(share * float64(width))
	return "[" + strings.Repeat("=", full) + strings.Repeat(" ", width-full) + "] " + text
}

// Clear erases the bar so that other text can be printed. The next update draws it again.
func (p *Progress) Clear() {
	if p.Terminal && !p.Start.IsZero() {
		fmt.Fprint(p.Out, "\r\x1b[K")
	}
}

// End finishes the stage and terminates the line of its bar.
func (p *Progress) End() {
	if p.Terminal && !p.Start.IsZero() {
		p.render(time.Now())
		fmt.Fprintln(p.Out)
	}
	p.Start = time.Time{}
}
