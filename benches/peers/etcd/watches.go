package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// One server's watch stream, and the events that each watch has received.
type watchRecorder struct {
	stream       pb.Watch_WatchClient
	created      chan *pb.WatchResponse
	lock         sync.Mutex
	events       map[int64][]string
	lastResponse time.Time
}

func watch(client pb.WatchClient) *watchRecorder {
	stream, err := client.Watch(context.Background())
	must("watch", err)
	watchRecorder := &watchRecorder{stream: stream, created: make(chan *pb.WatchResponse, 1), events: map[int64][]string{}}
	go watchRecorder.listen()
	return watchRecorder
}

func (w *watchRecorder) listen() {
	for {
		response, err := w.stream.Recv()
		if err != nil {
			return
		}
		w.record(response)
		if response.Created {
			w.created <- response
		}
	}
}

func (w *watchRecorder) record(response *pb.WatchResponse) {
	w.lock.Lock()
	defer w.lock.Unlock()
	w.lastResponse = time.Now()
	// Timing decides how events are batched into responses, so they are recorded one by one.
	for _, event := range response.Events {
		w.events[response.WatchId] = append(w.events[response.WatchId], strings.Join(strings.Fields(event.String()), " "))
	}
	if response.Canceled {
		text := fmt.Sprintf("canceled: %q, compacted %d", response.CancelReason, response.CompactRevision)
		w.events[response.WatchId] = append(w.events[response.WatchId], text)
	}
}

func (w *watchRecorder) create(req *pb.WatchCreateRequest) (rpcResponse, error) {
	request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: req}}
	if err := w.stream.Send(request); err != nil {
		return nil, err
	}
	select {
	case created := <-w.created:
		return &pb.WatchResponse{
			Header: created.Header, WatchId: created.WatchId, Created: created.Created, Canceled: created.Canceled,
			CancelReason: created.CancelReason, CompactRevision: created.CompactRevision,
		}, nil
	case <-time.After(10 * time.Second):
		return nil, errors.New("no answer to a watch within ten seconds")
	}
}

func (g *generator) watch() *pb.WatchCreateRequest {
	req := &pb.WatchCreateRequest{Key: g.key(), RangeEnd: g.end(), PrevKv: g.chance(50)}
	switch g.Intn(4) {
	case 0:
		req.StartRevision = max(1, g.revision-int64(g.Intn(maxWatchLag)))
	case 1:
		req.StartRevision = g.revision + int64(g.Intn(5)) - 1
	case 2:
		req.StartRevision = -int64(g.Intn(3))
	}
	for _, filter := range []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT, pb.WatchCreateRequest_NODELETE} {
		if g.chance(10) {
			req.Filters = append(req.Filters, filter)
		}
	}
	if g.chance(20) {
		req.WatchId = int64(g.Intn(20)) - 1
	}
	return req
}

// Waits until both streams are idle, and returns the number of watches whose events differ.
func compareWatches(endpoints [2]*endpoint, maxShown int) int {
	for quiet := time.Duration(0); quiet < time.Second; {
		time.Sleep(100 * time.Millisecond)
		quiet = time.Hour
		for _, endpoint := range endpoints {
			endpoint.watches.lock.Lock()
			quiet = min(quiet, time.Since(endpoint.watches.lastResponse))
			endpoint.watches.lock.Unlock()
		}
	}
	theirs, ours := endpoints[0].watches.events, endpoints[1].watches.events
	differences := 0
	for id := range theirs {
		if _, ok := ours[id]; !ok {
			ours[id] = nil
		}
	}
	for id, events := range ours {
		expected := theirs[id]
		for at := 0; at < max(len(events), len(expected)); at++ {
			var one, other string
			if at < len(expected) {
				one = expected[at]
			}
			if at < len(events) {
				other = events[at]
			}
			if one != other {
				differences++
				if differences <= maxShown {
					fmt.Printf("watch %d, event %d\n  etcd:    %s\n  quorate: %s\n", id, at, one, other)
				}
				break
			}
		}
	}
	return differences
}
