package sysinfo

import (
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"
)

func TestProcFileIsOpenedOnceItExistsAndReadAnew(t *testing.T) {
	f := procFile{path: filepath.Join(t.TempDir(), "stat")}
	buf := make([]byte, procLineBytesMax)
	if _, ok := numberAt(f.read(buf), 0); ok {
		t.Error("a missing file has a number")
	}
	for line, want := range map[string]int64{"1 23 4\n": 23, " S 5\n": 5} {
		if err := os.WriteFile(f.path, []byte(line), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, ok := numberAt(f.read(buf), 1); !ok || got != want {
			t.Errorf("%q: %d, %v", line, got, ok)
		}
	}
	_ = syscall.Close(f.fd)
}

func TestProcessRSSFollowsTheProcess(t *testing.T) {
	const size = 64 << 20
	before := ProcessRSS()
	memory := make([]byte, size)
	for i := 0; i < size; i += os.Getpagesize() {
		memory[i] = 1
	}
	if grown := ProcessRSS() - before; grown < size/2 {
		t.Errorf("it has grown by %d bytes", grown)
	}
	runtime.KeepAlive(memory)
}

func TestMainThreadIsReadAgainAfterATick(t *testing.T) {
	const marker = -time.Hour
	last := &lastMainThread
	defer func() { last.validUntil = 0 }()
	last.validUntil = 0
	mainThread(time.Second)
	last.user = marker
	if _, user := mainThread(time.Second + tick - 1); user != marker {
		t.Error("the times were read again too early")
	}
	if _, user := mainThread(time.Second + tick); user == marker {
		t.Error("the times were not read again")
	}
}
