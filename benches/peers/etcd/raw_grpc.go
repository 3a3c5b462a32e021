package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// A gRPC call over bare HTTP/2. gRPC's own client neither sends malformed messages, nor shows which responses were
// compressed.
type rawCall struct {
	method protoreflect.MethodDescriptor
	// The values of grpc-encoding and grpc-accept-encoding.
	encoding, accepts string
	body              []byte
	// How many responses to read of a stream that does not end, not counting fragments; 0 reads to the end.
	responses int
}

func newHTTP2Client() *http.Client {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return &http.Client{Transport: &http.Transport{Protocols: &protocols, DisableCompression: true}}
}

// Describes the answer: its status, its encoding, and its messages.
func (c rawCall) sendTo(client *http.Client, address string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	path := fmt.Sprintf("http://%s/%s/%s", address, c.method.Parent().FullName(), c.method.Name())
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, path, bytes.NewReader(c.body))
	must("make a request", err)
	request.Header.Set("content-type", "application/grpc")
	for name, value := range map[string]string{"grpc-encoding": c.encoding, "grpc-accept-encoding": c.accepts} {
		if value != "" {
			request.Header.Set(name, value)
		}
	}
	response, err := client.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()

	// Servers split streams differently, so the messages are merged, and equal neighbours among the forms are dropped.
	merged := dynamicpb.NewMessage(c.method.Output())
	var forms []string
	whole := 0
	for c.responses == 0 || whole < c.responses {
		form, message, err := readMessage(response.Body)
		if err == io.EOF {
			break
		}
		part := dynamicpb.NewMessage(c.method.Output())
		if err == nil {
			err = proto.Unmarshal(message, part)
		}
		if err != nil {
			return err.Error()
		}
		proto.Merge(merged, part)
		forms = append(forms, form)
		if fragment := c.method.Output().Fields().ByName("fragment"); fragment == nil || !part.Has(fragment) {
			whole++
		}
	}
	if len(forms) == 0 {
		return statusOf(response)
	}
	ending := "open"
	if whole != c.responses {
		ending = statusOf(response)
	}
	encoding := response.Header.Get("grpc-encoding")
	return fmt.Sprintf("%s: %s; encoding %q, %v", ending, describe(merged), encoding, slices.Compact(forms))
}

func readMessage(body io.Reader) (form string, message []byte, err error) {
	var prefix [5]byte
	if _, err := io.ReadFull(body, prefix[:]); err != nil {
		return "", nil, err
	}
	message = make([]byte, binary.BigEndian.Uint32(prefix[1:]))
	if _, err := io.ReadFull(body, message); err != nil || prefix[0] == 0 {
		return "plain", message, err
	}
	message, err = gunzipped(message)
	return "compressed", message, err
}

func statusOf(response *http.Response) string {
	field := func(name string) string { return response.Header.Get(name) + response.Trailer.Get(name) }
	code, err := strconv.Atoi(field("grpc-status"))
	if err != nil {
		return "no status"
	}
	message, _ := url.PathUnescape(field("grpc-message"))
	return strings.TrimSuffix(fmt.Sprintf("%v: %s", codes.Code(code), message), ": ")
}

// The fields that depend on the server, its addresses or the time.
var incomparableFields = []string{
	"cluster_id", "member_id", "raft_term", "peerURLs", "clientURLs", "Member.ID", "hash", "blob", "remaining_bytes",
	"SnapshotResponse.header", "SnapshotResponse.version", "LeaseTimeToLiveResponse.TTL", "StatusResponse.version",
	"StatusResponse.leader", "dbSize", "dbSizeInUse", "raftIndex", "raftTerm", "raftAppliedIndex", "storageVersion",
	"downgradeInfo", "MemberListResponse.header", "list_services_response",
}

// A message as text, without the incomparable fields, and with a hash in place of a long text.
func describe(message proto.Message) string {
	clearIncomparable(message.ProtoReflect())
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
	must("encode a message", err)
	if len(encoded) > 1000 {
		return fmt.Sprintf("%d bytes with the hash %.8x", len(encoded), sha256.Sum256(encoded))
	}
	return strings.Join(strings.Fields(prototext.Format(message)), " ")
}

func clearIncomparable(message protoreflect.Message) {
	message.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		isField := func(name string) bool { return strings.HasSuffix(string(field.FullName()), "."+name) }
		switch {
		case slices.ContainsFunc(incomparableFields, isField):
			message.Clear(field)
		case field.Message() == nil || field.IsMap():
		case field.IsList():
			for i := range value.List().Len() {
				clearIncomparable(value.List().Get(i).Message())
			}
		default:
			clearIncomparable(value.Message())
		}
		return true
	})
}

func framed(flag byte, message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{flag}, uint32(len(message))), message...)
}

func gzipped(plain []byte) []byte {
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	_, err := writer.Write(plain)
	must("compress", err)
	must("compress", writer.Close())
	return packed.Bytes()
}

func gunzipped(packed []byte) ([]byte, error) {
	reader, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, fmt.Errorf("no gzip: %v", err)
	}
	return io.ReadAll(reader)
}
