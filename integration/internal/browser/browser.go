// Package browser drives a headless Chromium through the DevTools protocol, over a pair of pipes. Every error fails the
// test, so all calls must be made on the test's goroutine.
package browser

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"
)

const (
	timeout   = 2 * time.Minute // limits every wait
	pollPause = 50 * time.Millisecond
)

// Page is the only tab of a browser process.
type Page struct {
	t         testing.TB
	to        *os.File
	responses chan message
	session   string
	lastID    int
}

type message struct {
	ID     int             `json:"id"`
	Result json.RawMessage `json:"result"`
	Error  *struct {
		Message string `json:"message"`
	} `json:"error"`
}

// find returns the path of the browser.
func find() (string, error) {
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("there is no Chromium: scripts/test-deps.sh installs it")
}

// Open starts a browser with one page of the given size. It is closed when the test ends.
func Open(t testing.TB, width, height int) *Page {
	t.Helper()
	program, err := find()
	if err != nil {
		t.Fatal(err)
	}
	p := &Page{t: t, responses: make(chan message, 1)}
	cmd := exec.Command(program, "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--hide-scrollbars",
		"--disable-background-networking", "--disable-extensions", "--remote-debugging-pipe", "--user-data-dir="+t.TempDir())
	in, to, err := os.Pipe() // the browser reads file descriptor 3 and writes to 4
	if err != nil {
		t.Fatal(err)
	}
	from, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.ExtraFiles, p.to = []*os.File{in, out}, to
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = in.Close(), out.Close()
	read := make(chan struct{})
	go func() { defer close(read); p.read(from) }()
	t.Cleanup(func() {
		_ = to.Close() // the browser exits on EOF
		limit := time.AfterFunc(timeout, func() { _ = cmd.Process.Kill() })
		<-read
		_ = cmd.Wait()
		limit.Stop()
		_ = from.Close()
	})
	var target struct {
		TargetID  string `json:"targetId"`
		SessionID string `json:"sessionId"`
	}
	p.call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	p.call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &target)
	p.session = target.SessionID
	p.Resize(width, height)
	return p
}

// read forwards responses until the browser exits. It ignores events.
func (p *Page) read(from *os.File) {
	defer close(p.responses)
	r := bufio.NewReader(from)
	for {
		b, err := r.ReadBytes(0)
		if err != nil {
			return
		}
		var m message
		if json.Unmarshal(b[:len(b)-1], &m) == nil && m.ID != 0 {
			p.responses <- m
		}
	}
}

func (p *Page) call(method string, params any, into any) {
	p.t.Helper()
	if err := p.try(method, params, into); err != nil {
		p.t.Fatal(err)
	}
}

// try returns an error if the browser refuses the call.
func (p *Page) try(method string, params any, into any) error {
	p.t.Helper()
	p.lastID++
	ask := map[string]any{"id": p.lastID, "method": method, "params": params}
	if p.session != "" {
		ask["sessionId"] = p.session
	}
	b, err := json.Marshal(ask)
	if err == nil {
		_, err = p.to.Write(append(b, 0))
	}
	if err != nil {
		p.t.Fatalf("%s: %v", method, err)
	}
	select {
	case m, ok := <-p.responses:
		if !ok || m.ID != p.lastID {
			p.t.Fatalf("%s: the browser answers %+v", method, m)
		}
		if m.Error != nil {
			return fmt.Errorf("%s: the browser answers %+v", method, m.Error)
		}
		if into != nil {
			if err := json.Unmarshal(m.Result, into); err != nil {
				p.t.Fatalf("%s: %v", method, err)
			}
		}
	case <-time.After(timeout):
		p.t.Fatalf("%s: no answer from the browser", method)
	}
	return nil
}

// Resize changes the size of the viewport.
func (p *Page) Resize(width, height int) {
	p.t.Helper()
	p.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600}, nil)
}

// Dark emulates a preference for the dark or the light color scheme.
func (p *Page) Dark(on bool) {
	p.t.Helper()
	scheme := "light"
	if on {
		scheme = "dark"
	}
	p.call("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
}

// SaveDownloads makes the browser save downloads in dir, under the names that the page suggests.
func (p *Page) SaveDownloads(dir string) {
	p.t.Helper()
	p.call("Browser.setDownloadBehavior", map[string]any{"behavior": "allow", "downloadPath": dir}, nil)
}

// Visit navigates to a URL.
func (p *Page) Visit(url string) {
	p.t.Helper()
	p.call("Page.navigate", map[string]any{"url": url}, nil)
}

// Eval returns the value of an expression as text.
func (p *Page) Eval(expression string) string {
	p.t.Helper()
	var out struct {
		Result struct {
			Value any `json:"value"`
		} `json:"result"`
		ExceptionDetails any `json:"exceptionDetails"`
	}
	params := map[string]any{"expression": expression, "returnByValue": true, "awaitPromise": true, "userGesture": true}
	if err := p.try("Runtime.evaluate", params, &out); err != nil { // The page may be loading itself anew.
		return fmt.Sprint("exception: ", err)
	}
	if out.ExceptionDetails != nil {
		return fmt.Sprint("exception: ", out.ExceptionDetails)
	}
	return fmt.Sprint(out.Result.Value)
}

// Await waits until an expression is true.
func (p *Page) Await(what, expression string) {
	p.t.Helper()
	end, got := time.Now().Add(timeout), ""
	for got != "true" {
		if time.Now().After(end) {
			p.t.Fatalf("not in time: %s (%s); the page says:\n%s", what, got, p.Eval("document.body.innerText"))
		}
		time.Sleep(pollPause) // The browser sends no event when a page's state changes.
		got = p.Eval(expression)
	}
}

// Screenshot writes a PNG screenshot of the viewport.
func (p *Page) Screenshot(path string) {
	p.t.Helper()
	var shot struct {
		Data string `json:"data"`
	}
	p.call("Page.captureScreenshot", map[string]any{"format": "png"}, &shot)
	b, err := base64.StdEncoding.DecodeString(shot.Data)
	if err == nil {
		err = os.WriteFile(path, b, 0o644)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}
