require "openssl"
require "set"
require "socket"
require "timeout"

KEY = ENV.fetch("WEBHOOK_SECRET").strip.delete_prefix("whsec_").unpack1("m0")
abort "WEBHOOK_SECRET is empty" if KEY.empty?
PROCESSED = Set.new # In production, use a unique column in your database.

def verified?(id, timestamp, signatures, body)
  return false if (Time.now.to_i - timestamp.to_i).abs > 300
  expected = "v1," + [OpenSSL::HMAC.digest("SHA256", KEY, "#{id}.#{timestamp}.".b + body.b)].pack("m0")
  signatures.to_s.split.any? { |signature| OpenSSL.secure_compare(signature, expected) } # Two during a rotation.
end

def receive(headers, body)
  id = headers["webhook-id"]
  return "401 Unauthorized" unless verified?(id, headers["webhook-timestamp"], headers["webhook-signature"], body)
  puts "handled #{id}: #{body.bytesize} bytes" unless PROCESSED.include?(id)
  PROCESSED << id # Only after success, so that a retry can repeat failed work.
  "204 No Content"
end

# The standard library has no HTTP server. In an application, call `receive` from Rails, Sinatra or Rack instead.
$stdout.sync = true
Socket.tcp_server_loop("127.0.0.1", ENV.fetch("PORT", 3000)) do |client|
  Timeout.timeout(10) do
    headers = client.readline("\r\n\r\n", 65_536).scan(/^([\w-]+): *(.*)\r$/).to_h.transform_keys(&:downcase)
    body = client.read(headers["content-length"].to_i.clamp(0, 50 << 20))
    client.write "HTTP/1.1 #{receive(headers, body)}\r\nConnection: close\r\n\r\n"
  end
rescue EOFError
  next # The client sent no request.
rescue StandardError => e
  warn e.message
ensure
  client.close
end
