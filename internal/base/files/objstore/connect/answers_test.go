package connect

import (
	"cmp"
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const errorDocument = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n \n" +
	"<Error><Code>SlowDown</Code><Message>said the test</Message></Error>"

// answer has status 200 unless it names another.
type answer struct {
	status     int
	body, etag string
	breaksOff  bool
}

// script gives its answers in their order, and repeats the last.
type script struct{ answers []answer }

func (s *script) RoundTrip(*http.Request) (*http.Response, error) {
	a := s.answers[0]
	if len(s.answers) > 1 {
		s.answers = s.answers[1:]
	}
	w := httptest.NewRecorder()
	w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
	w.Header().Set("ETag", a.etag)
	w.WriteHeader(cmp.Or(a.status, http.StatusOK))
	response, body := w.Result(), io.Reader(strings.NewReader(a.body))
	if a.breaksOff {
		body = io.MultiReader(body, iotest.ErrReader(io.ErrUnexpectedEOF))
	}
	response.Body = io.NopCloser(body)
	return response, nil
}

func scripted(t *testing.T, region string, answers ...answer) *bucket {
	b, err := openBucket(objstore.Location{Bucket: "arc", Region: region}, &script{answers})
	testenv.Must(t, err)
	return b
}

func page(root, elements string) answer {
	return answer{body: fmt.Sprintf("<%s>%s</%[1]s>", root, elements)}
}

func TestSuccessThatIsNone(t *testing.T) {
	newAmazon(t)
	const more, last = "<IsTruncated>true</IsTruncated>", "<IsTruncated>false</IsTruncated>"
	const objects, history = "ListBucketResult", "ListVersionsResult"
	const token, marker = "<NextContinuationToken>a</NextContinuationToken>", "<NextKeyMarker>a</NextKeyMarker>"
	ctx := t.Context()
	errorDocuments := []answer{
		{body: errorDocument}, {body: "  " + errorDocument, etag: `"1"`}, {body: errorDocument[:60]}, {breaksOff: true},
	}
	foreign := []answer{{body: " \n "}, {body: "<html><p>Log in</p></html>", etag: `"1"`}, {body: "<?xml vers"}}
	lastObjects := page(objects, last+"<Contents><Key>b</Key></Contents>")
	for name, c := range map[string]struct {
		region      string
		first, good []answer // before and after the bad one
		bad         []answer
		call        func(*bucket) (any, error)
		want        string
	}{
		"put": {
			region: "r", good: []answer{{}}, bad: foreign, want: "<nil>",
			call: func(b *bucket) (any, error) { return nil, b.Put(ctx, "a", []byte("x")) },
		},
		"delete": {
			region: "r", good: []answer{{status: http.StatusNoContent}}, bad: foreign, want: "<nil>",
			call: func(b *bucket) (any, error) { return nil, b.Delete(ctx, "a") },
		},
		"get": {
			region: "r", good: []answer{{body: "xy"}}, want: "[120 121]",
			bad:  []answer{{status: http.StatusPartialContent, body: "x"}, {status: http.StatusNoContent}},
			call: func(b *bucket) (any, error) { return b.Get(ctx, "a") },
		},
		"region": {
			bad:  append(foreign, answer{}),
			call: func(b *bucket) (any, error) { return b.client.GetBucketLocation(ctx, "arc") },
		},
		"list": {
			region: "r", want: "[{a 0} {b 0}]",
			first: []answer{page(objects, more+token+"<Contents><Key>a</Key></Contents>")}, good: []answer{lastObjects},
			bad: append(foreign, answer{}, answer{body: strings.TrimSuffix(lastObjects.body, "</"+objects+">")},
				page(objects, ""), page(objects, more), page(objects, more+token), page(objects, "<Name>arc</Name>"+token),
				page(objects, last+"<KeyCount>1</KeyCount>")),
			call: func(b *bucket) (any, error) { return b.List(ctx, "") },
		},
		"versions": {
			region: "r", want: "[{a 0} {b 0}]",
			first: []answer{page(history, more+marker+"<Version><Key>a</Key></Version>")},
			good:  []answer{page(history, last+"<Version><Key>b</Key></Version>")},
			bad:   append(foreign, answer{}, page(history, ""), page(history, more), page(history, more+marker)),
			call:  func(b *bucket) (any, error) { return (&versions{bucket: b}).List(ctx, "") },
		},
	} {
		for _, bad := range append(c.bad, errorDocuments...) {
			answers := append(c.first, bad)
			if got, err := c.call(scripted(t, c.region, answers...)); err == nil {
				t.Errorf("%s takes %+v for %v", name, bad, got)
			}
			if name == "region" { // The client repeats the request that needs the region, and not this one.
				continue
			}
			if got, err := c.call(scripted(t, c.region, append(answers, c.good...)...)); err != nil || fmt.Sprint(got) != c.want {
				t.Errorf("%s is not repeated after %+v: %v, %v", name, bad, got, err)
			}
		}
	}
	err := scripted(t, "r", answer{body: errorDocument}).Put(ctx, "a", nil)
	testenv.Contains(t, fmt.Sprint(err), "SlowDown", "sent as status 200", "said the test")
}

func TestUnusualSuccesses(t *testing.T) {
	newAmazon(t)
	for _, a := range []answer{
		{}, {body: "a value: " + errorDocument}, {body: strings.Repeat("x", 3*errorBytesMax)},
		{body: errorDocument, etag: fmt.Sprintf(`"%x"`, md5.Sum([]byte(errorDocument)))},
	} {
		if got, err := scripted(t, "r", a).Get(t.Context(), "a"); err != nil || string(got) != a.body {
			t.Errorf("%.100q: %.100q, %v", a.body, got, err)
		}
	}
	testenv.Must(t, scripted(t, "r", answer{body: "<PutObjectResult/>", etag: `"1"`}).Put(t.Context(), "a", nil))
	_, err := scripted(t, "r", page("ListBucketResult", "<Name>arc</Name>")).List(t.Context(), "")
	testenv.Must(t, err)
}
