package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
)

// This file speaks just enough gRPC to put and watch keys in etcd, which keeps gRPC out of this module's
// dependencies. The numbers of fields are those of etcd's rpc.proto and kv.proto.

const (
	etcdKeys       = 100_000
	etcdValueBytes = 256 // as in scripts/etcd-load
)

// etcdWatchers returns etcd's version and figures.
func etcdWatchers(ctx context.Context, w workload) (version string, _ watchFigures, _ error) {
	out, err := exec.CommandContext(ctx, w.etcd, "--version").Output() //nolint:gosec // the program to measure
	if err == nil {
		_, err = fmt.Sscanf(string(out), "etcd Version: %s", &version)
	}
	if err != nil {
		return "", watchFigures{}, fmt.Errorf("%s --version: %w; Debian has etcd in etcd-server", w.etcd, err)
	}
	etcd, err := startEtcd(ctx, w, w.etcd)
	if err != nil {
		return "", watchFigures{}, err
	}
	defer etcd.stop()
	c, value := newGRPCClient(), make([]byte, etcdValueBytes)
	s := &watchedStore{name: "etcd", endpoints: etcd.endpoints, write: func(ctx context.Context, i int64, narrow bool) (uint64, error) {
		key := fmt.Appendf(nil, "key-%012d", i*7919%etcdKeys)
		if narrow {
			key = []byte(narrowName)
		}
		put := slices.Concat(protoBytes(1, key), protoBytes(2, value))
		body, err := callGRPC(ctx, c, etcd.endpoints[int(i)%len(etcd.endpoints)]+"/etcdserverpb.KV/Put", bytes.NewReader(grpcFrame(put)))
		if err != nil {
			return 0, err
		}
		defer body.Close() //nolint:errcheck // only read
		message, err := readGRPCFrame(body, nil)
		if err != nil {
			return 0, err
		}
		_, err = io.Copy(io.Discard, body)
		return headerRevision(message), err
	}}
	figures, err := s.measure(ctx, w)
	return version, figures, err
}

// readEtcdStream receives all events on a connection of its own, but parses only the revision of the
// last event in each message.
func readEtcdStream(endpoint, key string, reached func(uint64)) error {
	create := protoBytes(1, slices.Concat(protoBytes(1, []byte{0}), protoBytes(2, []byte{0}))) // all keys
	if key != "" {
		create = protoBytes(1, protoBytes(1, []byte(key)))
	}
	open, end := io.Pipe() // the request must not end
	defer end.Close()      //nolint:errcheck // a pipe
	body, err := callGRPC(context.Background(), newGRPCClient(), endpoint+"/etcdserverpb.Watch/Watch", io.MultiReader(bytes.NewReader(grpcFrame(create)), open))
	if err != nil {
		return err
	}
	defer body.Close() //nolint:errcheck // only read
	var message []byte
	for r := bufio.NewReader(body); ; {
		if message, err = readGRPCFrame(r, message); err != nil {
			return err
		}
		if _, event := protoField(message, 11); event != nil {
			_, kv := protoField(event, 2)
			revision, _ := protoField(kv, 3)
			reached(revision)
		} else if canceled, _ := protoField(message, 4); canceled != 0 {
			return errWatchLost
		} else {
			reached(headerRevision(message))
		}
	}
}

func headerRevision(response []byte) uint64 {
	_, header := protoField(response, 1)
	revision, _ := protoField(header, 3)
	return revision
}

func newGRPCClient() *http.Client {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return &http.Client{Transport: &http.Transport{Protocols: &protocols}}
}

func callGRPC(ctx context.Context, c *http.Client, url string, frames io.Reader) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, frames) //nolint:gosec // the etcd that this program started
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	resp, err := c.Do(req) //nolint:gosec // the etcd that this program started
	if err != nil {
		return nil, err
	}
	if message := resp.Header.Get("Grpc-Message"); resp.StatusCode != http.StatusOK || message != "" {
		return nil, errors.Join(fmt.Errorf("%s: %s: %s", url, resp.Status, message), resp.Body.Close())
	}
	return resp.Body, nil
}

func grpcFrame(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...) //nolint:gosec // small
}

// readGRPCFrame returns the next message, in buf if it fits.
func readGRPCFrame(r io.Reader, buf []byte) ([]byte, error) {
	var header [5]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(header[1:]))
	buf = slices.Grow(buf[:0], n)[:n]
	_, err := io.ReadFull(r, buf)
	return buf, err
}

// protoBytes encodes a length-delimited field with a number below 16.
func protoBytes(field byte, value []byte) []byte {
	return append(binary.AppendUvarint([]byte{field<<3 | 2}, uint64(len(value))), value...)
}

// protoField returns the last value of a field, as a number or as bytes. It knows only those two wire
// types, and stops at anything else.
func protoField(message []byte, field uint64) (number uint64, value []byte) {
	for {
		tag, n := binary.Uvarint(message)
		if n <= 0 {
			return number, value
		}
		v, m := binary.Uvarint(message[n:])
		if m <= 0 {
			return number, value
		}
		message = message[n+m:]
		var payload []byte
		if tag&7 == 2 && v <= uint64(len(message)) {
			payload, message = message[:v], message[v:]
		} else if tag&7 != 0 {
			return number, value
		}
		if tag>>3 == field {
			number, value = v, payload
		}
	}
}
