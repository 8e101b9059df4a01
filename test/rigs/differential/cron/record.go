// Prints what robfig/cron v3 makes of generated schedules, for daemon/apimachinery/cron/schedule.test.ts.
// It needs Debian's golang-go and golang-github-robfig-cron-dev:
//
//	GO111MODULE=off GOPATH=/usr/share/gocode go run record.go > answers.jsonl
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strings"
	"time"

	"github.com/robfig/cron"
)

var written = []string{
	"0 8-12,12-18 * * *", "0 0 */1 * 3", "0 0 */2 * 3", "0 0 1-31 * 3", "0 0 13 * 0-6", "0 0 30 2 *", "0 0 30 2 1", "0 0 29 2 *",
	"", " ", "* * * *", "* * * * * *", " 0\t1  * * * \n", "0\u00a01 * * *", "0 0 , * *", "0 0 * * 7", "0 0 * * 5#2",
	"@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly", "@reboot", "@Daily", "@daily ", " @daily",
	"@every 1h30m", "@every .5h", "@every 1500ms", "@every 0", "@every -1m", "@every 1d", "@every 5", "@every", "@every 9999999h",
	"CRON_TZ=Asia/Tokyo  @daily ", "TZ= 0 0 * * *", "TZ=Mars/Olympus * * * * *",
}

const zones = "UTC Europe/Berlin Europe/London America/New_York America/St_Johns Australia/Adelaide Asia/Kathmandu Africa/Casablanca"
const oddities = "L H 1W 1, ,1 +1 01 -1 1- 1-2-3 x-2-3 *-5 *-1-2 1/2/3 x/2/3 */0 */-1 */ /2 */100 5-1 0 60 MONDAY 1.5 99999999999999999999"

var random = rand.New(rand.NewSource(1))

func pick(words string) string {
	all := strings.Fields(words)
	return all[random.Intn(len(all))]
}

func field(min, max int, common string) string {
	if random.Intn(25) == 0 {
		return pick(oddities)
	}
	low := min + random.Intn(max-min+1)
	high, step := low+random.Intn(max-low+1), 1+random.Intn(7)
	switch random.Intn(6) {
	case 0:
		return field(min, max, common) + "," + field(min, max, common)
	case 1, 2:
		return pick(fmt.Sprintf("%[1]d %[1]d-%[2]d %[1]d-%[2]d/%[3]d %[1]d/%[3]d */%[3]d", low, high, step))
	}
	return pick(common)
}

// Mostly near a DST change, in past years, on which all time zone databases agree.
func generate() (string, time.Time) {
	zone, err := time.LoadLocation(pick(zones))
	if err != nil {
		log.Fatal(err)
	}
	start := time.Unix(1420070400+random.Int63n(4*365*86400), 0)
	if _, change := start.In(zone).ZoneBounds(); !change.IsZero() && change.Year() < 2020 && random.Intn(4) > 0 {
		start = change.Add(time.Duration(random.Intn(4*3600)-3*3600) * time.Second)
	}
	fields := []string{
		"TZ=" + zone.String(), field(0, 59, "0 30 */30"), field(0, 23, "* 1 2 3"), field(1, 31, "* ? */1"),
		field(1, 12, "* * * Mar-NOV"), field(0, 6, "* ? sun MON-fri"),
	}
	return strings.Join(fields, " "), start.UTC()
}

func answer(text string, at time.Time) any {
	schedule, err := cron.ParseStandard(text)
	if err != nil {
		return err.Error()
	}
	gaps := []int64{}
	for next := schedule.Next(at); !next.IsZero() && len(gaps) < 4; at, next = next, schedule.Next(next) {
		gaps = append(gaps, next.Unix()-at.Unix())
	}
	return gaps
}

func main() {
	count := flag.Int("count", 1000, "number of schedules")
	flag.Parse()
	for i := 0; i < *count; i++ {
		text, start := generate()
		if i < len(written) {
			text = written[i]
		}
		if err := json.NewEncoder(os.Stdout).Encode([]any{text, start.Unix(), answer(text, start)}); err != nil {
			log.Fatal(err)
		}
	}
}
