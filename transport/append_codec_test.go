package transport

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fullRequest returns a request with every field set.
func fullRequest() *raft.AppendEntriesRequest {
	a := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("n1"), Addr: []byte("10.0.0.1:7379")},
		Term:      7, PrevLogEntry: 41, PrevLogTerm: 6, LeaderCommitIndex: 40,
		Entries: []*raft.Log{
			{Index: 42, Term: 7, Type: raft.LogCommand, Data: []byte("data"), Extensions: []byte("ext"),
				AppendedAt: time.Date(2026, 11, 22, 20, 15, 14, 987654321, time.UTC)},
			{Index: 43, Term: 7, Type: raft.LogConfiguration, Data: bytes.Repeat([]byte("large"), appendDirectBytes), Extensions: []byte("e"),
				AppendedAt: time.Unix(1, 0).UTC()},
			{Index: 44, Term: 7, Type: raft.LogBarrier},
		},
	}
	*leaderOf(a) = []byte("10.0.0.1:7380")
	return a
}

func fullResponse() *raft.AppendEntriesResponse {
	return &raft.AppendEntriesResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("n2"), Addr: []byte("10.0.0.2:7379")},
		Term:      7, LastLog: 44, Success: true, NoRetryBackoff: true,
	}
}

func requestBytes(t testing.TB, a *raft.AppendEntriesRequest) []byte {
	t.Helper()
	var w appendWriter
	testenv.Must(t, w.request(a))
	return written(t, &w)
}

func responseBytes(t testing.TB, a *raft.AppendEntriesResponse, text string) []byte {
	t.Helper()
	var w appendWriter
	testenv.Must(t, w.response(a, text))
	return written(t, &w)
}

// bufferConn is a connection that keeps what is written to it.
type bufferConn struct {
	net.Conn
	bytes.Buffer
	writes int
}

func (s *bufferConn) Write(b []byte) (int, error) { s.writes++; return s.Buffer.Write(b) }
func (s *bufferConn) Read(b []byte) (int, error)  { return s.Buffer.Read(b) }

func written(t testing.TB, w *appendWriter) []byte {
	t.Helper()
	var s bufferConn
	testenv.Must(t, w.writeTo(&s))
	return s.Bytes()
}

func noDeadline() error { return errors.New("nothing has a deadline here") }

// This test fails when raft gains a field that the round-trip tests do not cover.
func TestFixturesSetEveryField(t *testing.T) {
	a := fullRequest()
	for _, v := range []any{*a, a.RPCHeader, *a.Entries[1], *fullResponse(), fullResponse().RPCHeader} {
		for i := range reflect.TypeOf(v).NumField() {
			if reflect.ValueOf(v).Field(i).IsZero() {
				t.Errorf("%T.%s is not tried", v, reflect.TypeOf(v).Field(i).Name)
			}
		}
	}
}

func TestAppendRequestRoundTrip(t *testing.T) {
	zero := &raft.AppendEntriesRequest{Entries: []*raft.Log{{}}} // the zero time, too
	beat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3}, Term: 1, Entries: []*raft.Log{}}
	var w appendWriter
	var s bufferConn
	in := newAppendReader(&s)
	for _, want := range []*raft.AppendEntriesRequest{fullRequest(), zero, beat, fullRequest()} {
		testenv.Must(t, w.request(want))
		testenv.Must(t, w.writeTo(&s))
		got, err := in.request()
		testenv.Must(t, err)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
		if l := got.Entries; len(l) > 0 && l[0].AppendedAt.IsZero() != want.Entries[0].AppendedAt.IsZero() {
			t.Error("a zero time is not zero any more, or the other way round")
		}
	}
	if _, err := in.request(); err != io.EOF {
		t.Error(err)
	}
}

func TestAppendAnswerRoundTrip(t *testing.T) {
	long := strings.Repeat("é", appendErrorBytesMax)
	refused := fullResponse()
	refused.Success = false
	none := &raft.AppendEntriesResponse{}
	for _, c := range []struct {
		in       *raft.AppendEntriesResponse
		text     string
		want     *raft.AppendEntriesResponse
		wantText string
	}{
		{fullResponse(), "", fullResponse(), ""},
		{none, "", none, ""},
		{none, "no room", none, "no room"},
		{fullResponse(), "an error is no success", refused, "an error is no success"},
		{none, "x" + long, none, "x" + long[:appendErrorBytesMax-2]}, // truncated between characters
	} {
		a, err := newAppendReader(bytes.NewReader(responseBytes(t, c.in, c.text))).response(noDeadline)
		testenv.Must(t, err)
		if a.errText != c.wantText || a.resp.Term != c.want.Term || a.resp.LastLog != c.want.LastLog || a.resp.Success != c.want.Success ||
			a.resp.NoRetryBackoff != c.want.NoRetryBackoff || a.resp.ProtocolVersion != c.want.ProtocolVersion ||
			!bytes.Equal(a.resp.ID, c.want.ID) || !bytes.Equal(a.resp.Addr, c.want.Addr) {
			t.Errorf("%+v and %q became %+v and %q", c.in, c.text, a.resp, a.errText)
		}
	}
}

// The bytes of version 1 are pinned, because different releases must interoperate.
func TestAppendFormat(t *testing.T) {
	a := fullRequest()
	a.Entries = a.Entries[:1]
	for what, c := range map[string]struct {
		got  []byte
		want string
	}{
		"request": {requestBytes(t, a), "74000000" + "01" + "03" + "0700000000000000" + "2900000000000000" + "0600000000000000" +
			"2800000000000000" + "01000000" + "02006e31" + "0d0031302e302e302e313a37333739" + "0d0031302e302e302e313a37333830" +
			"2a00000000000000" + "0700000000000000" + "00" + "524d036b00000000" + "b168de3a" + "04000000" + "03000000" + "64617461" + "657874"},
		"answer": {responseBytes(t, fullResponse(), ""), "28000000" + "01" + "03" + "03" + "0700000000000000" + "2c00000000000000" +
			"02006e32" + "0d0031302e302e302e323a37333739" + "0000"},
	} {
		if got := hex.EncodeToString(c.got); got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", what, got, c.want)
		}
	}
}

func TestTornAppendMessages(t *testing.T) {
	a := fullRequest()
	a.Entries = a.Entries[:1]
	request, answer := requestBytes(t, a), responseBytes(t, fullResponse(), "")
	for n := range request {
		if _, err := newAppendReader(bytes.NewReader(request[:n])).request(); err != io.ErrUnexpectedEOF && (n > 0 || err != io.EOF) {
			t.Errorf("%d bytes of a request: %v", n, err)
		}
	}
	for n := range answer {
		if _, err := newAppendReader(bytes.NewReader(answer[:n])).response(noDeadline); err != io.ErrUnexpectedEOF && (n > 0 || err != io.EOF) {
			t.Errorf("%d bytes of an answer: %v", n, err)
		}
	}
	for n := range len(request) - appendHeaderBytes { // truncated, with a matching length field
		cut := bytes.Clone(request[:appendHeaderBytes+n])
		binary.LittleEndian.PutUint32(cut, uint32(1+n))
		if _, err := newAppendReader(bytes.NewReader(cut)).request(); !errors.Is(err, ErrProtocol) {
			t.Errorf("a request of %d bytes: %v", n, err)
		}
	}
	for n := range len(answer) - appendHeaderBytes {
		cut := bytes.Clone(answer[:appendHeaderBytes+n])
		binary.LittleEndian.PutUint32(cut, uint32(1+n))
		if _, err := newAppendReader(bytes.NewReader(cut)).response(noDeadline); !errors.Is(err, ErrProtocol) {
			t.Errorf("an answer of %d bytes: %v", n, err)
		}
	}
}

// patched returns b with the bytes at an offset replaced.
func patched(b []byte, offset int, with ...byte) []byte {
	b = bytes.Clone(b)
	copy(b[offset:], with)
	return b
}

func TestMalformedAppendMessages(t *testing.T) {
	a := fullRequest()
	a.Entries = a.Entries[:1]
	request, answer := requestBytes(t, a), responseBytes(t, fullResponse(), "")
	a.Entries = append(a.Entries, &raft.Log{Data: make([]byte, 20)})
	two := requestBytes(t, a)
	entry := len(request) - appendEntryBytes - len("dataext")
	names := appendHeaderBytes + appendRequestBytes
	for _, c := range []struct {
		bytes []byte
		text  string
	}{
		{patched(request, 0, 0, 0, 0, 0), "length 0"},
		{patched(request, 0, 0xff, 0xff, 0xff, 0xff), "at most"},
		{patched(request, 4, 2), "version 2, this node speaks version 1"},
		{patched(request, names-4, 2), "2 entries in"},
		{patched(two, entry+29, 30), "an entry is cut short"},
		{patched(request, names-4, 0), "trailing bytes"},
		{patched(request, names, 0xff, 0xff), "a name of 65535 bytes"},
		{patched(request, names, 0xff, 0x03), "a name is cut short"},
		{patched(request, entry+25, 0, 0xca, 0x9a, 0x3b), "nanoseconds"},
		{patched(request, entry+29, 0xff, 0xff, 0xff, 0xff), "4294967295 bytes of data"},
		{patched(request, entry+33, 4), "4 of extensions where 7 are left"},
		{patched(request, entry+33, 2), "1 trailing bytes"},
	} {
		_, err := newAppendReader(bytes.NewReader(c.bytes)).request()
		wantErr(t, err, ErrProtocol, c.text)
	}
	for _, c := range []struct {
		bytes []byte
		text  string
	}{
		{patched(answer, 0, 0xff, 0xff), "at most"},
		{patched(answer, 4, 9), "version 9"},
		{patched(answer, 6, 4), "unknown flags 0x4"},
		{patched(answer, appendHeaderBytes+appendResponseBytes, 1), "an answer is cut short"},
		{append(patched(answer, 0, byte(len(answer)-4+1)), 0), "1 trailing bytes after a response"},
		{append(patched(patched(answer, 0, byte(len(answer)-4+1)), len(answer)-2, 1), 'x'), "success and an error"},
	} {
		_, err := newAppendReader(bytes.NewReader(c.bytes)).response(noDeadline)
		wantErr(t, err, ErrProtocol, c.text)
	}
}

// Memory is allocated for the bytes that arrive, not for the length that a message claims.
func TestClaimedLengthsCostNothing(t *testing.T) {
	a := fullRequest()
	a.Entries = []*raft.Log{{Data: []byte("data")}}
	b := requestBytes(t, a)
	const claimed = AppendBytesMax - 1<<10
	binary.LittleEndian.PutUint32(b, claimed)
	binary.LittleEndian.PutUint32(b[len(b)-len("data")-8:], claimed-512)
	many := patched(requestBytes(t, &raft.AppendEntriesRequest{}), appendHeaderBytes+appendRequestBytes-4, 0xff, 0xff, 0xb0, 1)
	binary.LittleEndian.PutUint32(many, AppendBytesMax-4)
	for what, b := range map[string][]byte{"data": b, "entries": many} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if _, err := newAppendReader(bytes.NewReader(b)).request(); err != io.ErrUnexpectedEOF {
			t.Errorf("%s: %v", what, err)
		}
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > 2*appendStepBytes {
			t.Errorf("%s: %d bytes for a message of %d that claims %d", what, n, len(b), claimed)
		}
	}
}

func TestUnencodableAppendMessages(t *testing.T) {
	var w appendWriter
	large := &raft.Log{Data: make([]byte, 32<<20)}
	most := &raft.AppendEntriesRequest{}
	for range 32 {
		most.Entries = append(most.Entries, large)
	}
	if err := w.request(most); err != nil {
		t.Error("32 entries of 32 MiB:", err)
	}
	most.Entries = append(most.Entries, large)
	wantErr(t, w.request(most), ErrTooLarge, "33 entries")
	name := make([]byte, appendNameBytesMax+1)
	long := &raft.AppendEntriesRequest{}
	*leaderOf(long) = name
	wantErr(t, w.request(long), ErrTooLarge, "1025")
	wantErr(t, w.request(&raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: name}}), ErrTooLarge, "1025")
	wantErr(t, w.response(&raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{Addr: name}}, ""), ErrTooLarge, "1025")
	for _, v := range []raft.ProtocolVersion{-1, 256} {
		if err := w.request(&raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: v}}); err == nil {
			t.Error("protocol version", v)
		}
	}
}

// A small request takes one write, and large data is not copied.
func TestAppendIsOneWrite(t *testing.T) {
	var w appendWriter
	var s bufferConn
	small := fullRequest()
	small.Entries = small.Entries[:1]
	if err := errors.Join(w.request(small), w.writeTo(&s)); err != nil || s.writes != 1 {
		t.Error(s.writes, "writes", err)
	}
	large := fullRequest()
	testenv.Must(t, w.request(large))
	if len(w.splices) != 1 || &w.splices[0].data[0] != &large.Entries[1].Data[0] {
		t.Error("large data was copied")
	}
	if err := w.request(small); err != nil || w.splices[:1][0].data != nil {
		t.Error("the last message's data is held")
	}
}

func FuzzAppendRequest(f *testing.F) {
	f.Add(requestBytes(f, fullRequest()))
	f.Add(append(requestBytes(f, &raft.AppendEntriesRequest{}), requestBytes(f, &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{}}})...))
	f.Add([]byte{0xff, 0xff, 0xff, 0x3f, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		in := newAppendReader(bytes.NewReader(b))
		checkReencodes(t, b, func() ([]byte, error) {
			a, err := in.request()
			if err != nil {
				return nil, err
			}
			return requestBytes(t, a), nil
		})
	})
}

func FuzzAppendAnswer(f *testing.F) {
	f.Add(responseBytes(f, fullResponse(), ""))
	f.Add(append(responseBytes(f, &raft.AppendEntriesResponse{}, "no"), responseBytes(f, fullResponse(), "")...))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		in := newAppendReader(bytes.NewReader(b))
		checkReencodes(t, b, func() ([]byte, error) {
			a, err := in.response(noDeadline)
			return responseBytes(t, &a.resp, a.errText), err
		})
	})
}
