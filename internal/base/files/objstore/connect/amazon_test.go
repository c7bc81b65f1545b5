package connect

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// amazon stands in for S3, STS and the services of roles. It records their requests, and dials nobody.
type amazon struct {
	t        *testing.T
	requests []*http.Request
	// refused is a part of the URLs that are answered with 403.
	refused string
}

func newAmazon(t *testing.T, env ...string) *amazon {
	s3test.Setenv(t)
	for _, name := range []string{
		"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_USE_DUALSTACK_ENDPOINT",
		"MINIO_ROOT_USER", "MINIO_ACCESS_KEY",
	} {
		t.Setenv(name, "")
	}
	for _, v := range env {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
	return &amazon{t: t}
}

func (a *amazon) open(url string) *bucket {
	l, err := objstore.ParseURL(url)
	testenv.Must(a.t, err)
	b, err := openBucket(l, a)
	testenv.Must(a.t, err)
	b.keys.options = append(b.keys.options, config.WithHTTPClient(&http.Client{Transport: a}))
	return b
}

func (a *amazon) last() *http.Request { return a.requests[len(a.requests)-1] }

func (a *amazon) RoundTrip(r *http.Request) (*http.Response, error) {
	a.requests = append(a.requests, r)
	w, end := httptest.NewRecorder(), time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	switch {
	case a.refused != "" && strings.Contains(r.URL.String(), a.refused):
		w.WriteHeader(http.StatusForbidden)
		text := "<Error><Code>AccessDenied</Code><Message>said the test</Message></Error>"
		if r.Method == http.MethodPost {
			text = "<ErrorResponse>" + text + "</ErrorResponse>"
		}
		fmt.Fprint(w, text)
	case r.Method == http.MethodPost:
		testenv.Must(a.t, r.ParseForm())
		fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%[1]s</AccessKeyId>"+
			"<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>%[2]s</Expiration>"+
			"</Credentials></%[1]sResult></%[1]sResponse>", r.Form.Get("Action"), end)
	case r.URL.Query().Has("location"):
		fmt.Fprint(w, "<LocationConstraint>eu-west-2</LocationConstraint>")
	}
	return w.Result(), nil
}

func TestAmazonsHosts(t *testing.T) {
	for _, c := range []struct{ url, env, want string }{
		{"arc?region=eu-central-1", "", "arc.s3.dualstack.eu-central-1"},
		{"arc?region=eu-central-1", "AWS_USE_DUALSTACK_ENDPOINT=false", "arc.s3.eu-central-1"},
		{"arc?endpoint=s3.eu-central-1.amazonaws.com", "", "arc.s3.eu-central-1"},
		{"arc", "AWS_ENDPOINT_URL=https://s3.eu-central-1.amazonaws.com", "arc.s3.eu-central-1"},
		{"a.rc?endpoint=s3.eu-central-1.amazonaws.com", "", "s3.eu-central-1"},
		{"arc?endpoint=s3.dualstack.eu-central-1.amazonaws.com", "", "arc.s3.dualstack.eu-central-1"},
		{"arc?endpoint=s3.xx-new-1.amazonaws.com", "", "arc.s3.xx-new-1"},
		{"arc?endpoint=s3-fips.us-east-2.amazonaws.com", "", "arc.s3-fips.us-east-2"},
		{"arc?endpoint=bucket.vpce-1a.s3.us-east-2.vpce.amazonaws.com", "", "arc.bucket.vpce-1a.s3.us-east-2.vpce"},
		{"arc?endpoint=s3.amazonaws.com", "", "arc.s3.eu-west-2"},
		{"arc?endpoint=s3.us-east-1.amazonaws.com&region=eu-west-1", "", "arc.s3.eu-west-1"},
	} {
		a := newAmazon(t, cmp.Or(c.env, "AWS_REGION="))
		testenv.Must(t, a.open("s3://"+c.url).Put(t.Context(), "a", []byte("x")))
		if got := a.last().URL.Host; got != c.want+".amazonaws.com" {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestServerSideEncryption(t *testing.T) {
	const arn = "arn:aws:kms:eu-west-1:1:key/2"
	for query, want := range map[string]string{
		"": " ", "&sse=aes256": "AES256 ", "&sse=aws:kms": "aws:kms ", "&kms-key-id=" + arn: "aws:kms " + arn,
		"&sse=aws:kms:dsse&kms-key-id=k": "aws:kms:dsse k",
	} {
		a := newAmazon(t)
		testenv.Must(t, a.open("s3://arc?region=eu-west-1"+query).Put(t.Context(), "a", []byte("x")))
		const header = "X-Amz-Server-Side-Encryption"
		if h := a.last().Header; h.Get(header)+" "+h.Get(header+"-Aws-Kms-Key-Id") != want {
			t.Errorf("%s: %v", query, h)
		}
	}
}

func TestSourcesOfCredentials(t *testing.T) {
	file := func(text string) string { return testenv.WriteFile(t, filepath.Join(t.TempDir(), "file"), text) }
	keys := "AWS_SHARED_CREDENTIALS_FILE=" + file("[default]\naws_access_key_id=FILE\naws_secret_access_key=s\n")
	profiles := "AWS_CONFIG_FILE=" + file("[profile r]\nrole_arn=arn:aws:iam::1:role/r\nsource_profile=default\n")
	token, role := "AWS_WEB_IDENTITY_TOKEN_FILE="+file("token"), "AWS_ROLE_ARN=arn:aws:iam::1:role/pod"
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/broken" {
			http.Error(w, "no association", http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, `{"AccessKeyId":"CONTAINER","SecretAccessKey":"s"}`)
	}))
	defer service.Close()
	container := "AWS_CONTAINER_CREDENTIALS_FULL_URI=" + service.URL
	for _, c := range []struct {
		env           []string
		refused, want string
	}{
		{[]string{"AWS_ACCESS_KEY_ID=ENV", "AWS_SECRET_ACCESS_KEY=s", "AWS_PROFILE=none", keys}, "", "=ENV/"},
		{[]string{"MINIO_ROOT_USER=MINIO", "MINIO_ROOT_PASSWORD=s", keys}, "", "=MINIO/"},
		{[]string{keys, token, role}, "", "=FILE/"},
		{[]string{keys, profiles, "AWS_PROFILE=r"}, "", "=AssumeRole/"},
		{[]string{token, role}, "", "=AssumeRoleWithWebIdentity/"},
		{[]string{token, role, "AWS_ENDPOINT_URL=https://s3.eu-west-1.amazonaws.com"}, "//s3.", "=AssumeRoleWithWebIdentity/"},
		{[]string{container}, "", "=CONTAINER/"},
		{[]string{keys}, "s3.", `they are those of the profile "default"`},
		{[]string{keys, "AWS_PROFILE=none"}, "", `no credentials from the profile "none"`},
		{[]string{keys, profiles, "AWS_PROFILE=r"}, "sts.", "said the test"},
		{[]string{token, role}, "sts.", "said the test"},
		{[]string{token + "-gone", role}, "", "no such file"},
		{[]string{container + "/broken"}, "", "no credentials from the role of the pod or container"},
	} {
		t.Run(c.want, func(t *testing.T) {
			a := newAmazon(t, append([]string{"AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY="}, c.env...)...)
			a.refused = c.refused
			var got string
			if err := a.open("s3://arc?region=eu-west-1").Put(t.Context(), "a", []byte("x")); err != nil {
				got = err.Error()
			} else {
				got = a.last().Header.Get("Authorization")
			}
			if !strings.Contains(got, c.want) || strings.Contains(got, "AWS_ACCESS_KEY_ID") {
				t.Error(got)
			}
		})
	}
}

func TestRotatedKeysAreRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "credentials")
	a := newAmazon(t, "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "AWS_SHARED_CREDENTIALS_FILE="+path)
	b := a.open("s3://arc?region=eu-west-1")
	for _, id := range []string{"OLD", "NEW"} {
		testenv.WriteFile(t, path, "[default]\naws_access_key_id="+id+"\naws_secret_access_key=s\n")
		testenv.Must(t, b.Put(t.Context(), "a", []byte("x")))
		testenv.Contains(t, a.last().Header.Get("Authorization"), "="+id+"/")
		b.keys.staleAt = b.keys.staleAt.Add(-2 * rereadInterval)
	}
}

func TestPrivateAuthority(t *testing.T) {
	newAmazon(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	put := func() error { return open(t, "s3://arc?endpoint="+server.URL).Put(t.Context(), "a", []byte("x")) }
	testenv.Contains(t, fmt.Sprint(put()), "unknown authority", "AWS_CA_BUNDLE")
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	t.Setenv("AWS_CA_BUNDLE", testenv.WriteFile(t, filepath.Join(t.TempDir(), "ca.pem"), string(authority)))
	testenv.Must(t, put())
}
