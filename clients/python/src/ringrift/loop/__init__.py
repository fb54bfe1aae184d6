"""A Training as one Python file. It only produces an ordinary spec, and follows the contract of any other program."""
