package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"supercluster/internal/base/fault"
)

const (
	// partSize is the size of the parts of an upload, one of which is in memory. A smaller file goes in one request.
	partSize     = 8 << 20
	defaultStall = 30 * time.Second
	attempts     = 3 // of each request
	// maxCopy is the most that S3 copies in one request. A larger object is copied in parts of copyPartSize.
	maxCopy      = 5 << 30
	copyPartSize = 256 << 20
)

// virtualHostCodes are the error codes with which Huawei OBS, Alibaba OSS and Tencent COS reject
// path-style requests.
var virtualHostCodes = []string{"VirtualHostDomainRequired", "SecondLevelDomainForbidden", "PathStyleDomainForbidden"}

// bucket is storage below a prefix of an S3 bucket.
type bucket struct {
	client       *minio.Client
	transport    *http.Transport
	endpoint     *endpointTransport
	name, prefix string
	stall        time.Duration
	// retains is set once a removed object stayed in the bucket as an old version.
	retains atomic.Bool
}

func openBucket(target string, access Access) (*bucket, error) {
	name, prefix, _ := strings.Cut(strings.TrimPrefix(target, "s3://"), "/")
	if s3utils.CheckValidBucketNameStrict(name) != nil {
		return nil, fault.New(fault.Invalid, "the bucket name is not valid").WithHint("use the form s3://BUCKET/PREFIX")
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	c, err := access.account()
	if err != nil {
		return nil, err
	}
	b := &bucket{name: name, prefix: prefix, stall: cmp.Or(access.Stall, defaultStall)}
	b.transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: b.dial, DisableCompression: true}
	b.endpoint = &endpointTransport{next: b.transport, account: c, bucket: name}
	b.client, err = minio.New(c.endpoint.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(c.key, c.secret, c.token),
		Secure: c.endpoint.Scheme == "https", Region: c.region, Transport: b.endpoint, MaxRetries: attempts, BucketLookup: c.addressing,
	})
	if err != nil {
		return nil, fault.New(fault.Invalid, "invalid S3 endpoint: %v", err)
	}
	b.client.SetS3EnableDualstack(strings.Contains(c.endpoint.Host, "dualstack"))
	return b, nil
}

func (b *bucket) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: b.stall}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return stallConn{conn, b.stall}, nil
}

// stallConn fails when no byte moves in either direction for a time. A limit on the whole request would have to depend on its size.
type stallConn struct {
	net.Conn
	limit time.Duration
}

// Read implements net.Conn.
func (c stallConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.limit)) // fails only if Read does
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c stallConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.limit)) // fails only if Write does
	return c.Conn.Write(p)
}

func (b *bucket) get(ctx context.Context, name string) (io.ReadCloser, error) {
	r, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.fault("reading", err)
	}
	return faultReader{r, r, func(err error) error { return b.fault("reading", err) }}, nil
}

func (b *bucket) readAt(ctx context.Context, name string, p []byte, offset int64) (int, error) {
	var options minio.GetObjectOptions
	if err := options.SetRange(offset, offset+int64(len(p))-1); err != nil {
		return 0, b.fault("reading", err)
	}
	r, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, options)
	if err != nil {
		return 0, b.fault("reading", err)
	}
	defer r.Close()
	n, err := io.ReadFull(r, p)
	return n, b.fault("reading", err)
}

// rename copies within the bucket.
func (b *bucket) rename(ctx context.Context, from, to string, size int64) (err error) {
	source := minio.CopySrcOptions{Bucket: b.name, Object: b.prefix + from}
	if size <= maxCopy {
		_, err = b.client.CopyObject(ctx, minio.CopyDestOptions{Bucket: b.name, Object: b.prefix + to}, source)
		err = b.fault("copying", err)
	} else {
		err = b.copyParts(ctx, source.Object, b.prefix+to, size)
	}
	if err != nil {
		return err
	}
	_ = b.remove(ctx, from) // the backup is stored; Sweep tries again and reports a failure
	return nil
}

// remove deletes an object. In a bucket with versioning a plain delete only hides it, so its
// versions are deleted by id where Object Lock and the permissions allow that.
func (b *bucket) remove(ctx context.Context, name string) error {
	key, versioned := b.prefix+name, false
	for range attempts + 1 { // each attempt to write it may have made a version
		info, err := b.client.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
		if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
			return nil
		}
		if versioned = err == nil && info.VersionID != ""; !versioned ||
			b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{VersionID: info.VersionID}) != nil {
			break
		}
	}
	err := b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{})
	if err == nil && versioned {
		b.retains.Store(true)
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey { // Google's response where Amazon reports success
		return nil
	}
	return b.fault("deleting", err)
}

func (b *bucket) list(ctx context.Context, fn func(name string, size int64) error) error {
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if o.Err != nil {
			return b.fault("listing", o.Err)
		}
		if err := fn(strings.TrimPrefix(o.Key, b.prefix), o.Size); err != nil {
			return err
		}
	}
	return b.fault("listing", ctx.Err()) // minio-go ends a canceled listing as if it were complete
}

func (b *bucket) close() { b.transport.CloseIdleConnections() }

// fault converts an error without wrapping it: a connection that ends early must not look like a file that does.
func (b *bucket) fault(doing string, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	where := "bucket " + b.name + " at " + b.endpoint.lastHost()
	switch answer := minio.ToErrorResponse(err); {
	case slices.Contains(virtualHostCodes, answer.Code):
		return fault.New(fault.Invalid, "%s requires the bucket name in the host name: %s", where, answer.Code).
			WithHint("set addressing_style = virtual in the credentials file, or AWS_S3_ADDRESSING_STYLE=virtual")
	case answer.Code == minio.AuthorizationHeaderMalformed || answer.StatusCode == http.StatusMovedPermanently:
		return fault.New(fault.Invalid, "%s rejected the S3 region of the request: %v", where, err).
			WithHint("set endpoint_url and region to match the bucket")
	case answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized:
		return fault.New(fault.Denied, "%s denied access while %s: %s", where, doing, answer.Code).
			WithHint("check the credentials and the system clock; a schedule requires permission to list, get, put and delete objects")
	case answer.Code == minio.NoSuchBucket:
		return fault.New(fault.NotFound, "%s does not exist", where).WithHint("create the bucket first")
	case answer.StatusCode == http.StatusNotFound:
		return fault.New(fault.NotFound, "an object is missing from %s", where).WithHint("check the bucket's lifecycle rules and whether another client deletes objects from it")
	case errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded):
		return fault.New(fault.Unavailable, "%s timed out while %s", where, doing).WithHint("check the S3 server and the network, then try again")
	default:
		return fault.New(fault.Unavailable, "%s failed while %s: %v", where, doing, err).WithHint("check the S3 server and the network, then try again")
	}
}
