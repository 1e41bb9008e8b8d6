module Shop
  def self.process(id)
    sleep ENV["WORK_SECONDS"].to_f
    File.write(ENV["PROCESSED"], "#{id}\n", mode: "a")
  end
end
