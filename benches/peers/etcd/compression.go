package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

const (
	// A message may then exceed 4 MiB, which is the default limit of gRPC's libraries.
	maxRequestBytes = 4 << 20
	// Both servers allow a message this much more than a request.
	maxMessageBytes = maxRequestBytes + 512<<10
)

// The request for a method, in protobuf's text format. Any other method gets an empty one.
var sampleRequests = map[string]string{
	"KV.Range":                              `key: "k"`,
	"KV.RangeStream":                        `key: "k"`,
	"KV.Put":                                `key: "k" value: "v" prev_kv: true`,
	"KV.DeleteRange":                        `key: "k" prev_kv: true`,
	"KV.Txn":                                `success {request_put {key: "k" value: "v"}} success {request_range {key: "k"}}`,
	"KV.Compact":                            `revision: 1`,
	"Watch.Watch":                           `create_request {key: "k"}`,
	"Lease.LeaseGrant":                      `ID: 2 TTL: 600`,
	"Lease.LeaseRevoke":                     `ID: 2`,
	"Lease.LeaseKeepAlive":                  `ID: 1`,
	"Lease.LeaseTimeToLive":                 `ID: 1`,
	"Cluster.MemberAdd":                     `peerURLs: "no URL"`,
	"Cluster.MemberRemove":                  `ID: 1`,
	"Cluster.MemberUpdate":                  `ID: 1 peerURLs: "no URL"`,
	"Cluster.MemberPromote":                 `ID: 1`,
	"Maintenance.MoveLeader":                `targetID: 1`,
	"Auth.Authenticate":                     `name: "u" password: "p"`,
	"Auth.UserAdd":                          `name: "added" password: "p"`,
	"Auth.UserGet":                          `name: "u"`,
	"Auth.UserDelete":                       `name: "added"`,
	"Auth.UserChangePassword":               `name: "u" password: "p"`,
	"Auth.UserGrantRole":                    `user: "u" role: "r"`,
	"Auth.UserRevokeRole":                   `name: "u" role: "r"`,
	"Auth.RoleAdd":                          `name: "added"`,
	"Auth.RoleGet":                          `role: "r"`,
	"Auth.RoleDelete":                       `role: "added"`,
	"Auth.RoleGrantPermission":              `name: "r" perm {key: "k"}`,
	"Auth.RoleRevokePermission":             `role: "r" key: "k"`,
	"Lock.Lock":                             `name: "lock" lease: 1`,
	"Lock.Unlock":                           `key: "lock/1"`,
	"Election.Campaign":                     `name: "election" lease: 1 value: "v"`,
	"Election.Proclaim":                     `leader {name: "led" key: "led/1" rev: 2 lease: 1} value: "w"`,
	"Election.Leader":                       `name: "led"`,
	"Election.Observe":                      `name: "led"`,
	"Election.Resign":                       `leader {name: "election" key: "election/1" rev: 1 lease: 1}`,
	"ServerReflection.ServerReflectionInfo": `list_services: "*"`,
}

var endlessStreams = []string{"Watch.Watch", "Election.Observe", "Health.Watch"}

// Turns a message into the headers and the body of a call.
type encoder func(message []byte) rawCall

func plainCall(message []byte) rawCall { return rawCall{body: framed(0, message)} }

func gzipCall(message []byte) rawCall { return gzipBody(framed(1, gzipped(message))) }

func gzipBody(body []byte) rawCall { return rawCall{encoding: "gzip", accepts: "gzip", body: body} }

// The ways in which each method is called.
var encoders = []struct {
	name   string
	encode encoder
}{
	{"plain", plainCall},
	{"identity", func(m []byte) rawCall { return rawCall{encoding: "identity", body: framed(0, m)} }},
	{"plain, accepts gzip", func(m []byte) rawCall { return rawCall{accepts: "gzip", body: framed(0, m)} }},
	{"gzip", gzipCall},
	{"gzip, accepts several", func(m []byte) rawCall {
		return rawCall{encoding: "gzip", accepts: "identity, deflate, gzip", body: framed(1, gzipped(m))}
	}},
	{"gzip, accepts none", func(m []byte) rawCall { return rawCall{encoding: "gzip", body: framed(1, gzipped(m))} }},
	{"gzip, plain message", func(m []byte) rawCall { return gzipBody(framed(0, m)) }},
	{"gzip in two members", func(m []byte) rawCall {
		return gzipBody(framed(1, slices.Concat(gzipped(m[:len(m)/2]), gzipped(m[len(m)/2:]))))
	}},
	{"gzip of 100 kB", func(m []byte) rawCall { return gzipCall(padded(m, 100_000)) }},
	{"gzip beyond the limit", func(m []byte) rawCall { return gzipCall(padded(m, maxMessageBytes+1)) }},
	{"plain beyond the limit", func([]byte) rawCall { return rawCall{body: prefixBeyondTheLimit(0)} }},
	{"compressed beyond the limit", func([]byte) rawCall { return gzipBody(prefixBeyondTheLimit(1)) }},
	{"damaged gzip: no header", func([]byte) rawCall { return gzipBody(framed(1, []byte("this is not gzip"))) }},
	{"damaged gzip: empty", func([]byte) rawCall { return gzipBody(framed(1, nil)) }},
	{"damaged gzip: checksum", func(m []byte) rawCall {
		packed := gzipped(m)
		packed[len(packed)-5] ^= 1
		return gzipBody(framed(1, packed))
	}},
	{"compressed without an encoding", func(m []byte) rawCall { return rawCall{body: framed(1, gzipped(m))} }},
	{"unknown flag", func(m []byte) rawCall { return gzipBody(framed(2, m)) }},
	{"unknown encoding", func(m []byte) rawCall { return rawCall{encoding: "snappy", body: framed(1, m)} }},
	{"unknown encoding, plain message", func(m []byte) rawCall { return rawCall{encoding: "deflate", body: framed(0, m)} }},
}

func prefixBeyondTheLimit(flag byte) []byte {
	return binary.BigEndian.AppendUint32([]byte{flag}, maxMessageBytes+1)
}

// Fills a message up to a size, with a field that no server knows.
func padded(message []byte, size int) []byte {
	message = protowire.AppendTag(slices.Clone(message), 1999, protowire.BytesType)
	rest := size - len(message)
	return protowire.AppendBytes(message, make([]byte, rest-protowire.SizeVarint(uint64(rest))))
}

// Calls every method in every encoding, then sends and fetches large messages, and then asks over plain HTTP.
func compressionSuite(t *transcript) {
	address, stop := t.start("http", "--max-request-bytes", fmt.Sprint(maxRequestBytes))
	defer stop()
	server := rawServer{t, newHTTP2Client(), address, clientMethods()}
	server.call("setup", "Lease.LeaseGrant", `ID: 1 TTL: 3600`, plainCall, 0)
	server.call("setup", "Election.Campaign", `name: "led" lease: 1 value: "v"`, plainCall, 0)
	server.call("setup", "Auth.UserAdd", `name: "u" password: "p"`, plainCall, 0)
	server.call("setup", "Auth.RoleAdd", `name: "r"`, plainCall, 0)
	for _, encoder := range encoders {
		for _, method := range server.methods {
			name, responses := shortName(method), 0
			if slices.Contains(endlessStreams, name) {
				responses = 1
			}
			server.send(encoder.name, method, sampleRequests[name], encoder.encode, responses)
		}
	}
	server.largeMessages("plain", plainCall)
	server.largeMessages("gzip", gzipCall)
	plainHTTP(t, address)
}

// The methods of all services that etcd's packages describe: those of the client port, and reflection.
func clientMethods() (methods []protoreflect.MethodDescriptor) {
	protoregistry.GlobalFiles.RangeFiles(func(file protoreflect.FileDescriptor) bool {
		// The exporter of traces is a client of these services.
		if strings.HasPrefix(string(file.Package()), "opentelemetry.") {
			return true
		}
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				methods = append(methods, service.Methods().Get(j))
			}
		}
		return true
	})
	slices.SortStableFunc(methods, func(a, b protoreflect.MethodDescriptor) int {
		return strings.Compare(string(a.Parent().FullName()), string(b.Parent().FullName()))
	})
	return methods
}

func shortName(method protoreflect.MethodDescriptor) string {
	return fmt.Sprintf("%s.%s", method.Parent().Name(), method.Name())
}

type rawServer struct {
	*transcript
	client  *http.Client
	address string
	methods []protoreflect.MethodDescriptor
}

func (s rawServer) call(label, name, text string, encode encoder, responses int) {
	isNamed := func(method protoreflect.MethodDescriptor) bool { return shortName(method) == name }
	s.send(label, s.methods[slices.IndexFunc(s.methods, isNamed)], text, encode, responses)
}

func (s rawServer) send(label string, method protoreflect.MethodDescriptor, text string, encode encoder, responses int) {
	request := dynamicpb.NewMessage(method.Input())
	must("read the request for "+shortName(method), prototext.Unmarshal([]byte(text), request))
	message, err := proto.Marshal(request)
	must("encode a request", err)
	call := encode(message)
	call.method, call.responses = method, responses
	s.record(fmt.Sprintf("%s / %s", label, method.FullName()), call.sendTo(s.client, s.address))
}

func (s rawServer) largeMessages(label string, encode encoder) {
	atLimit := func(message []byte) rawCall { return encode(padded(message, maxMessageBytes)) }
	for _, name := range []string{"KV.Range", "KV.RangeStream", "Lease.LeaseKeepAlive", "Cluster.MemberList",
		"Maintenance.Status", "Election.Leader", "Lock.Unlock", "Health.Check", "Auth.Authenticate",
		"ServerReflection.ServerReflectionInfo"} {
		s.call(label+" at the limit", name, sampleRequests[name], atLimit, 0)
	}
	s.call(label+" at the limit", "Watch.Watch", sampleRequests["Watch.Watch"], atLimit, 1)
	s.call(label+", three in a stream", "Lease.LeaseKeepAlive", `ID: 1`, func(message []byte) rawCall {
		call := encode(message)
		call.body = slices.Concat(call.body, framed(0, message), call.body)
		return call
	}, 3)

	put := func(key string, size int) string {
		return fmt.Sprintf(`key: "%s/%s" value: "%s"`, label, key, strings.Repeat("v", size))
	}
	s.call(label+", a request beyond its limit", "KV.Put", put("0", maxRequestBytes+1), encode, 0)
	for i := range 3 {
		s.call(fmt.Sprint(label, ", large value ", i), "KV.Put", put(fmt.Sprint(i), 2<<20), encode, 0)
	}
	keys := fmt.Sprintf(`key: "%s/" range_end: "%s0"`, label, label)
	s.call(label+", large value", "KV.Range", fmt.Sprintf(`key: "%s/0"`, label), encode, 0)
	s.call(label+", large list", "KV.Range", keys, encode, 0)
	s.call(label+", large list", "KV.RangeStream", keys, encode, 0)
	s.call(label+", large list", "KV.Txn", `success {request_range {`+keys+`}}`, encode, 0)
	s.call(label+", large store", "Maintenance.Snapshot", "", encode, 0)
	s.call(label+", large list", "KV.DeleteRange", keys+` prev_kv: true`, encode, 0)
	// The delete's three events come in fragments, after the response that creates the watch.
	watch := fmt.Sprintf(`create_request {%s start_revision: %d prev_kv: true fragment: true}`, keys, s.revision())
	s.call(label+", fragments", "Watch.Watch", watch, encode, 2)
}

func (s rawServer) revision() int64 {
	connection, err := grpc.NewClient(s.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must("connect", err)
	defer connection.Close()
	response, err := pb.NewKVClient(connection).Range(withTimeout(time.Minute), &pb.RangeRequest{Key: []byte("k")})
	must("read the revision", err)
	return response.Header.Revision
}

// Asks the gateway and the other pages with Accept-Encoding and Content-Encoding.
func plainHTTP(t *transcript, address string) {
	client := &http.Client{Transport: &http.Transport{DisableCompression: true}, Timeout: time.Minute}
	ask := func(page, header, value, what string, body []byte) {
		method, path, _ := strings.Cut(page, " ")
		request, err := http.NewRequest(method, "http://"+address+path, bytes.NewReader(body))
		must("make a request", err)
		request.Header.Set(header, value)
		response, err := client.Do(request)
		must("ask for "+path, err)
		defer response.Body.Close()
		content, err := io.ReadAll(response.Body)
		must("read "+path, err)
		_, err = gunzipped(content)
		outcome := fmt.Sprintf("%d, encoding %q, gzip: %t", response.StatusCode, response.Header.Get("Content-Encoding"), err == nil)
		t.record(fmt.Sprintf("%s: %s%s / %s", header, value, what, page), outcome)
	}
	key := []byte(`{"key":"aw=="}`)
	for _, accepts := range []string{"", "gzip", "identity", "zstd", "br, gzip, deflate", "*", "gzip;q=0", "identity, gzip",
		"identity;q=0.5, gzip", "gzip; q=0.5, *;q=0.1", "gzip;q=0.5, identity", "GZIP"} {
		for _, path := range []string{"/metrics", "/health", "/version", "/readyz", "/debug/vars"} {
			ask("GET "+path, "Accept-Encoding", accepts, "", nil)
		}
		ask("POST /v3/kv/range", "Accept-Encoding", accepts, "", key)
	}
	for _, page := range []string{"POST /v3/kv/range", "POST /v3/kv/put", "GET /metrics"} {
		for _, header := range []string{"Content-Encoding", "Grpc-Encoding", "Grpc-Metadata-Grpc-Encoding"} {
			for _, encoding := range []string{"gzip", "snappy"} {
				ask(page, header, encoding, ", plain body", key)
				ask(page, header, encoding, ", body in gzip", gzipped(key))
			}
		}
	}
}

var acceptedOfCompression = []acceptedDifference{
	{name: `^gzip, accepts none /`, etcd: `; encoding "gzip", .*`, quorate: `; encoding "", \[plain\]`, isRestEqual: true,
		reason: "quorate does not answer in gzip unless the client lists it in grpc-accept-encoding: the client may be unable to read it"},
	{name: `^damaged gzip`, etcd: `^Internal: grpc: failed to `, quorate: `^Internal: grpc: failed to decompress`,
		reason: "each server's library words the damage"},
	{name: `MemberUpdate$`, etcd: `member not found`, quorate: `member URLs are invalid`,
		reason: "quorate checks the URLs of MemberUpdate, since an invalid one would cut a member off"},
	{name: `Downgrade$`, quorate: `^Unimplemented: unknown method`, reason: "quorate has no Downgrade"},
	{name: `grpc\.reflection\.v1\.`, etcd: `^Unimplemented: unknown service`, reason: "etcd has no reflection"},
}
