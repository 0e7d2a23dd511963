package wire

import (
	"encoding/json"

	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// jsonReply returns the reply to a call, given the results of the function that answers it.
func jsonReply[T any](reply T, err error) (*pb.JSON, error) {
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(reply)
	return &pb.JSON{Text: text}, err
}
