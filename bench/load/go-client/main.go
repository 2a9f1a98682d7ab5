// Puts keys through etcd's own client until standard input closes. Prints the caller's number and "true" or "false" after each put.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func main() {
	callers := flag.Int("callers", 1, "number of callers, which share one client")
	deadline := flag.Duration("deadline", 5*time.Second, "deadline of each put")
	pause := flag.Duration("pause", 0, "pause after each put")
	flag.Parse()

	// The three durations are etcdctl's defaults. Without keep-alive, the client would never leave a frozen member.
	client, err := clientv3.New(clientv3.Config{
		Endpoints:            flag.Args(),
		DialTimeout:          2 * time.Second,
		DialKeepAliveTime:    2 * time.Second,
		DialKeepAliveTimeout: 6 * time.Second,
		Logger:               zap.NewNop(),
	})
	if err != nil {
		log.Fatal(err)
	}
	for caller := range *callers {
		go func() {
			for {
				ctx, cancel := context.WithTimeout(context.Background(), *deadline)
				_, err := client.Put(ctx, fmt.Sprint("go/", caller), "")
				cancel()
				fmt.Println(caller, err == nil)
				time.Sleep(*pause)
			}
		}()
	}
	io.Copy(io.Discard, os.Stdin)
}
