package connect

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// globalHost is the name of Amazon S3 that stands for the bucket's region.
const globalHost = "s3.amazonaws.com"

// keepHost stops the client from replacing a host of Amazon's that the operator has named with the region's dual-stack
// host, which private DNS and allow-lists do not know. Without a named host the dual-stack one stays the default,
// because only that can be reached over IPv6.
func keepHost(c *minio.Client, named bool, bucket, region string) {
	endpoint := *c.EndpointURL()
	if !named || endpoint.Hostname() == globalHost {
		dual, err := strconv.ParseBool(os.Getenv("AWS_USE_DUALSTACK_ENDPOINT"))
		c.SetS3EnableDualstack(dual || err != nil && !named)
		return
	}
	c.SetS3EnableDualstack(strings.Contains(endpoint.Host, "dualstack"))
	// The client looks hosts up in a table of regions, and takes us-east-1 for one that it does not know. It sends to
	// the host for acceleration as it is, but then refuses a bucket with a dot in its name.
	own := s3utils.GetRegionFromURL(endpoint)
	if (cmp.Or(region, own) == own || strings.HasPrefix(own, "accelerate")) && !strings.Contains(bucket, ".") {
		c.SetS3TransferAccelerate(endpoint.Host)
	}
}

// newTransport returns a transport that also trusts the authorities in SSL_CERT_FILE, and in AWS_CA_BUNDLE or the
// profile's ca_bundle.
func newTransport(secure bool) (*http.Transport, error) {
	t, err := minio.DefaultTransport(secure)
	if err != nil || !secure {
		return t, err
	}
	profile, _ := readProfile(context.Background()) // The keychain reports a broken one if it is needed.
	file := cmp.Or(os.Getenv("AWS_CA_BUNDLE"), profile.CustomCABundle)
	if file == "" {
		return t, nil
	}
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE or the profile's ca_bundle: %w", err)
	}
	pem = textfile.Decode(pem)
	if err := textfile.CheckPEM(pem); err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE or the profile's ca_bundle: %s: %w", file, err)
	}
	tls := t.TLSClientConfig
	if tls.RootCAs == nil {
		system, _ := x509.SystemCertPool() // A machine may have none.
		tls.RootCAs = cmp.Or(system, x509.NewCertPool())
	}
	if !tls.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE or the profile's ca_bundle: %s has no certificate in PEM form", file)
	}
	return t, nil
}
