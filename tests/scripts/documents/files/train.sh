#!/bin/sh
# A program for the commands of the documents.
echo '{"loss": 0.5}'
