// Deposits through the generated client until the input is closed. Each deposit is made twice.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"bank"
)

const cents = 5_000_000_000

var failures int

func deposit(client *bank.APIClient, key string) *bank.Balance {
	for ; ; failures++ {
		request := client.DefaultAPI.PostDeposit(context.Background()).IdempotencyKey(key)
		balance, answer, err := request.Deposit(*bank.NewDeposit(cents)).Execute()
		if err == nil {
			return balance
		}
		problem, _ := err.(*bank.GenericOpenAPIError)
		if problem == nil || answer.StatusCode < 502 || strings.Contains(string(problem.Body()), `"handled":"yes"`) {
			log.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func main() {
	settings := bank.NewConfiguration()
	settings.Servers = bank.ServerConfigurations{{URL: os.Args[1]}}
	settings.AddDefaultHeader("Authorization", "Bearer go")
	client := bank.NewAPIClient(settings)
	var isClosed atomic.Bool
	go func() {
		io.Copy(io.Discard, os.Stdin)
		isClosed.Store(true)
	}()
	var paid int64
	for !isClosed.Load() {
		paid++
		for range [2]struct{}{} {
			if balance := deposit(client, fmt.Sprint(paid)); balance.Number != paid || balance.Total != cents*paid {
				log.Fatalf("the deposit %d has %+v", paid, balance)
			}
		}
	}
	fmt.Printf("[%d, %d]\n", paid, failures)
}
