module Shop
  def self.raise_bug(id)
    raise KeyError, "no shipping address in #{id}" if id.include?("shipping")
    raise KeyError, "no coupon code in #{id}" if id.include?("coupon")
    raise RangeError, "negative amount in #{id}" if id.include?("amount")
  end

  def self.process(id)
    raise_bug(id) if ENV["BUGS"]

    sleep ENV["WORK_SECONDS"].to_f
    File.write(ENV["PROCESSED"], "#{id}\n", mode: "a")
  end
end
